import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import type { Line } from '../lib/sampled-lines.ts';

interface ChartProps {
  readonly title: string;
  /** In seconds since 1970, the oldest first. */
  readonly times: readonly number[];
  readonly lines: readonly Line[];
  readonly format: (value: number) => string;
}

const HEIGHT_PX = 170;
const AXIS_WIDTH_PX_MIN = 52;
const LABEL_MARGIN_PX = 8;
/** The minimum of the highest value on the axis, so that small values look small. */
const HEIGHT_MIN = 4;
/** The minimum period of the axis, so that the first values appear at its right end. */
const SPAN_SECONDS_MIN = 120;
/** The width of a bar, as a fraction of the distance between two neighbouring samples on the time axis. */
const BAR_SHARE = 0.42;
const hoursAndMinutes = new Intl.DateTimeFormat('en-GB', { timeStyle: 'short' });
const timeOfDay = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });

/** Pads a series to two values, because uPlot needs two values to compute the range of the time axis. */
function atLeastTwo(values: readonly (number | null)[], i: number): readonly (number | null)[] {
  if (values.length > 1) return values;
  const last = values[0] ?? (i === 0 ? Date.now() / 1_000 : null);
  return [i === 0 ? last! - 1 : last, last];
}

/** The distances between the marks of a value axis. A step of 2.5 is left out, because its marks would be rounded. */
const STEPS = Array.from({ length: 16 }, (_, power) => [1, 2, 5].map(step => step * 10 ** power)).flat();

/** Resolves a CSS variable to a colour, because a canvas does not support CSS variables. */
function colourOf(element: HTMLElement, name: string): string {
  element.style.color = `var(${name})`;
  const { color } = getComputedStyle(element);
  element.style.color = '';
  return color;
}

export function Chart({ title, times, lines, format }: ChartProps) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const data = [times, ...lines.flatMap(({ values, peaks }) => (peaks ? [values, peaks] : [values]))].map(
    atLeastTwo,
  ) as unknown as uPlot.AlignedData;
  const latest = useRef(data);
  latest.current = data;
  // The index of the value under the pointer; undefined for the newest one.
  const [pointed, setPointed] = useState<number | undefined>();
  const shape = lines.map(({ label, peaks }) => `${label} ${peaks !== undefined}`).join();

  useEffect(() => {
    const element = box.current!;
    const draw = (): void => {
      plot.current?.destroy();
      plot.current = new uPlot(optionsOf(element, lines, format, setPointed), latest.current, element);
    };
    draw();
    const observer = new ResizeObserver(() => {
      plot.current?.setSize({ width: element.clientWidth, height: HEIGHT_PX });
    });
    observer.observe(element);
    const dark = matchMedia('(prefers-color-scheme: dark)');
    dark.addEventListener('change', draw);
    const theme = new MutationObserver(draw);
    theme.observe(document.documentElement, { attributes: true, attributeFilter: ['data-theme'] });
    return () => {
      observer.disconnect();
      theme.disconnect();
      dark.removeEventListener('change', draw);
      plot.current?.destroy();
    };
  }, [shape, format]);

  useEffect(() => {
    plot.current?.setData(data);
  }, [times, lines]);

  const told = (value: number | null | undefined): string => (typeof value === 'number' ? format(value) : '–');
  const at = pointed !== undefined && pointed < times.length ? pointed : undefined;
  return (
    <figure class="chart">
      <figcaption>
        <span>
          {title} {at !== undefined && <small>{timeOfDay.format(times[at]! * 1_000)}</small>}
        </span>
        <ul>
          {lines.map(({ label, colour, values, peaks }) => (
            <li key={label} style={{ '--colour': `var(${colour})` }}>
              {label} <b>{told(values.at(at ?? -1))}</b>
              {peaks !== undefined && <small> up to {told(peaks.at(at ?? -1))}</small>}
            </li>
          ))}
        </ul>
      </figcaption>
      <div ref={box} />
    </figure>
  );
}

const timeMarks = (_: uPlot, times: readonly number[], __: number, ___: number, stepSeconds: number): string[] =>
  times.map(time => (stepSeconds < 60 ? timeOfDay : hoursAndMinutes).format(time * 1_000));

/** uPlot first asks without labels. */
function axisWidthPx(labels: readonly string[] | null, font: string): number {
  const context = document.createElement('canvas').getContext('2d')!;
  context.font = font;
  const widths = (labels ?? []).map(label => Math.ceil(context.measureText(label).width) + LABEL_MARGIN_PX);
  return Math.max(AXIS_WIDTH_PX_MIN, ...widths);
}

function optionsOf(
  element: HTMLElement,
  lines: readonly Line[],
  format: (value: number) => string,
  point: (index: number | undefined) => void,
): uPlot.Options {
  const [grid, text] = [colourOf(element, '--line'), colourOf(element, '--muted')];
  const font = '11px Inter Variable, system-ui, sans-serif';
  const axis = { stroke: text, font, grid: { stroke: grid, width: 1 }, ticks: { show: false } };
  return {
    width: element.clientWidth,
    height: HEIGHT_PX,
    legend: { show: false },
    cursor: { y: false, points: { size: 6 }, drag: { x: false } },
    hooks: { setCursor: [({ cursor }) => point(cursor.idx ?? undefined)] },
    scales: {
      x: {
        range: ({ data: [times] }, min, max) => {
          // In a bar chart, extend the time axis by half a sample interval at each end, so that the outer bars are not cut off.
          const margin = lines.some(({ bars }) => bars) ? (times[1]! - times[0]!) / 2 : 0;
          return [Math.min(min, max - SPAN_SECONDS_MIN) - margin, max + margin];
        },
      },
      y: { range: (_, __, max) => [0, Math.max(HEIGHT_MIN, max * 1.1)] },
    },
    axes: [
      { ...axis, grid: { show: false }, size: 26, values: timeMarks, space: 76 },
      {
        ...axis,
        size: (_, labels) => axisWidthPx(labels, font),
        space: 34,
        incrs: STEPS,
        values: (_, splits) => splits.map(value => format(value)),
      },
    ],
    series: [
      {},
      ...lines.flatMap(({ label, colour, isFilled, peaks, bars }): uPlot.Series[] => {
        const stroke = colourOf(element, colour);
        if (bars !== undefined) {
          const paths = uPlot.paths.bars!({ size: [BAR_SHARE], align: bars === 'left' ? -1 : 1 });
          return [{ label, fill: stroke, width: 0, points: { show: false }, paths }];
        }
        const line = {
          label,
          stroke,
          width: 1.5,
          points: { show: false },
          ...(isFilled ? { fill: stroke.replace(/^rgb\((.*)\)$/, 'rgba($1, 0.10)') } : {}),
        };
        return peaks === undefined
          ? [line]
          : [line, { label, stroke, width: 1, dash: [3, 3], points: { show: false } }];
      }),
    ],
  };
}
