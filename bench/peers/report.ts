import type { Case } from './workloads.ts';

/** One run of one case against one broker. */
export interface Measured {
  readonly confirmedPerSecond: number;
  readonly receivedPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The CPU time of all nodes for each confirmed message. */
  readonly cpuMicroseconds: number;
  /** The CPU time of the clients for each confirmed message. They share the cores with the nodes. */
  readonly clientMicroseconds: number;
}

export interface Row {
  readonly peer: string;
  readonly which: Case;
  readonly rounds: readonly Measured[];
}

export const median = (values: readonly number[]): number => [...values].sort((a, b) => a - b)[values.length >> 1]!;
const medianOf = ({ rounds }: Row, key: keyof Measured): number => median(rounds.map(round => round[key]));
const count = (value: number): string => Math.round(value).toLocaleString('en');
const ms = (value: number): string => (value < 10 ? value.toFixed(1) : count(value));

/** In Markdown: a line for each workload, a column for each broker. */
export function tableOf(rows: readonly Row[]): string {
  const peers = [...new Set(rows.map(({ peer }) => peer))];
  const cases = [...new Set(rows.map(({ which }) => which))];
  const cell = (row: Row | undefined): string => {
    if (row === undefined) return '';
    if (medianOf(row, 'confirmedPerSecond') === 0) return 'none confirmed in time';
    const rate = `${count(medianOf(row, 'confirmedPerSecond'))}, ${count(medianOf(row, 'receivedPerSecond'))}`;
    const latency = `${ms(medianOf(row, 'p50Ms'))}, ${ms(medianOf(row, 'p99Ms'))} ms`;
    return `${rate}; ${latency}; ${count(medianOf(row, 'cpuMicroseconds'))} + ${count(medianOf(row, 'clientMicroseconds'))} us`;
  };
  const lines = cases.map(which => {
    const cells = peers.map(peer => cell(rows.find(row => row.peer === peer && row.which === which)));
    return `| ${which.name} | ${cells.join(' | ')} |`;
  });
  return [`| workload | ${peers.join(' | ')} |`, `| --- |${peers.map(() => ' --- |').join('')}`, ...lines].join('\n');
}

const WIDTH = 760;
const NAME_WIDTH = 170;
const BAR = 14;
const GAP = 14;
const COLORS = ['#0f766e', '#ea580c', '#2563eb', '#7c3aed'];

/** Bars of CPU time per message: what a broker costs, whatever the machine is. */
export function pictureOf(rows: readonly Row[]): string {
  const peers = [...new Set(rows.map(({ peer }) => peer))];
  const cases = [...new Set(rows.map(({ which }) => which))].filter(({ bytes }) => bytes < 1_000_000);
  const shown = rows.filter(({ which }) => cases.includes(which));
  const most = Math.max(...shown.map(row => medianOf(row, 'cpuMicroseconds')));
  const parts: string[] = [];
  let y = 40;
  for (const which of cases) {
    parts.push(text(NAME_WIDTH - 10, y + (peers.length * BAR) / 2 + 4, which.name, 'end'));
    for (const [i, peer] of peers.entries()) {
      const row = shown.find(one => one.peer === peer && one.which === which);
      if (row !== undefined) {
        const value = medianOf(row, 'cpuMicroseconds');
        const width = Math.max(1, ((WIDTH - NAME_WIDTH - 70) * value) / most);
        parts.push(
          `<rect x="${NAME_WIDTH}" y="${y}" width="${width.toFixed(1)}" height="${BAR - 2}" fill="${COLORS[i]}"/>`,
        );
        parts.push(text(NAME_WIDTH + width + 6, y + BAR - 4, count(value), 'start'));
      }
      y += BAR;
    }
    y += GAP;
  }
  const legend = peers.map((peer, i) => {
    const x = NAME_WIDTH + i * 140;
    return `<rect x="${x}" y="12" width="12" height="12" fill="${COLORS[i]}"/>${text(x + 18, 22, peer, 'start')}`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${y}" font-family="sans-serif" font-size="12">
<title>CPU time of all nodes per message, in microseconds</title>
<rect width="${WIDTH}" height="${y}" fill="#ffffff"/>
${[...legend, ...parts].join('\n')}
</svg>
`;
}

const text = (x: number, y: number, content: string, anchor: 'start' | 'end'): string =>
  `<text x="${x.toFixed(1)}" y="${y.toFixed(1)}" text-anchor="${anchor}" fill="#1f2937">${content}</text>`;
