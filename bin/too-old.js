// Each version of Node.js must be able to read this file. The build copies the function into the client, so it imports nothing.

/** Returns the sentence for a Node.js that is too old. Bun and Deno report versions of Node.js that say nothing about their features. */
export function tooOld() {
  const { node, bun, deno } = process.versions;
  if (bun || deno || Number.parseInt(node, 10) >= 26) return undefined;
  return `Node.js ${node} is too old for Warren: install Node.js 26 or later`;
}
