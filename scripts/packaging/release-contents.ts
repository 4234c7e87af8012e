/** An entry of `package-lock.json`. */
interface LockedPackage {
  readonly version: string;
  readonly dev?: boolean;
  /** A link to a workspace. */
  readonly link?: boolean;
  /** If it is installed under another name. */
  readonly name?: string;
}

export interface Lock {
  readonly packages: Readonly<Record<string, LockedPackage>>;
}

/** A list of packages in the format of CycloneDX. */
export interface PackageList {
  readonly metadata: { readonly component: object };
  readonly components: readonly { readonly 'bom-ref': string }[];
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

/**
 * `package.json` of an installed program: without the tools that build and test it, and with the versions of its dependencies that
 * were tested. npm reads the lock file of a package only if it comes from a registry.
 */
export function publishedManifest(manifest: Readonly<Record<string, unknown>>, lock: Lock): Record<string, unknown> {
  const { devDependencies, scripts, workspaces, allowScripts, dependencies, ...published } = manifest;
  const tested = Object.keys(dependencies as object).map(name => [
    name,
    lock.packages[`node_modules/${name}`]!.version,
  ]);
  return { ...published, dependencies: Object.fromEntries(tested) };
}

const installed = (lock: Lock): [path: string, locked: LockedPackage][] =>
  Object.entries(lock.packages).filter(([path, { dev, link }]) => path.startsWith('node_modules/') && !dev && !link);

/** The lock file of an installed program: npm takes these versions of its dependencies, which were tested. */
export function shrinkwrap(lock: Lock): object {
  const { '': root } = lock.packages;
  const packages = { '': publishedManifest({ ...root }, lock), ...Object.fromEntries(installed(lock)) };
  return { ...lock, packages };
}

/**
 * The packages that a release contains: the dependencies of the program, and the packages in the web UI, whose licences begin with their names.
 * `npm sbom --omit dev` leaves out packages that the tools need as well.
 */
export function releasedPackages(all: PackageList, lock: Lock, pageLicences: string): PackageList {
  const refs = new Set([
    ...installed(lock).map(([path, { name, version }]) => `${name ?? path.split('node_modules/').at(-1)}@${version}`),
    ...[...pageLicences.matchAll(/^(\S+) (\d+\.\d+\.\d+\S*)$/gm)].map(([, name, version]) => `${name}@${version}`),
  ]);
  const components = all.components.filter(component => refs.has(component['bom-ref']));
  const missing = new Set(refs);
  for (const component of components) missing.delete(component['bom-ref']);
  if (missing.size > 0) throw new Error(`npm does not list ${[...missing].join(', ')}`);
  const root = all.dependencies[0]!;
  return {
    ...all,
    metadata: { ...all.metadata, component: { ...all.metadata.component, name: 'warren' } },
    components,
    dependencies: [root, ...all.dependencies.filter(({ ref }) => refs.has(ref))].map(({ ref, dependsOn }) => ({
      ref,
      dependsOn: dependsOn.filter(other => refs.has(other)),
    })),
  };
}
