import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { TopologyEdge } from '../../../../src/http-api/topology.ts';
import { amountOf, isSome, type Topology, type TopologyNode, UNKNOWN } from '../../lib/counts.ts';
import { count, plural, rate } from '../../lib/format.ts';
import { useDrawing } from './drawing.ts';
import { hasLabels, labelOf, type Picture, shortName } from './graph.ts';

interface View {
  /** The point of the drawing in the upper left corner. */
  readonly x: number;
  readonly y: number;
  readonly scale: number;
}

const SCALE_MIN = 0.08;
const SCALE_MAX = 2;
const SCALE_READABLE = 0.8;
const EMPTY: { readonly subject?: string; readonly topology: Topology; readonly picture: Picture } = {
  topology: { nodes: [], edges: [], left_out: 0 },
  picture: { width: 1, height: 1, places: new Map(), frames: [], ways: [] },
};

interface MapProps {
  readonly topology: Topology;
  readonly subject: string;
  readonly chosen: string | undefined;
  readonly onChoose: (id: string | undefined) => void;
  /** Called when the user opens a group. */
  readonly onOpen: (group: TopologyNode) => void;
}

/** A map of exchanges, queues and bindings. Drag to move it; use the wheel or the buttons to zoom. */
export function TopologyMap({ topology: asked, subject: about, chosen: wanted, onChoose, onOpen }: MapProps) {
  const box = useRef<HTMLDivElement>(null);
  const { drawing, isBusy, problem } = useDrawing(asked, about);
  const { subject, topology, picture } = drawing ?? EMPTY;
  // The selected node may be missing in the next drawing.
  const chosen = topology.nodes.some(({ id }) => id === wanted) ? wanted : undefined;
  const [view, setView] = useState<View>({ x: 0, y: 0, scale: 1 });
  const overview = (scaleMin: number): View => fitted(picture, box.current!, scaleMin);
  // After the user has moved the map, new and removed queues do not change its position.
  const isMoved = useRef(false);
  const move = (change: (before: View) => View): void => {
    isMoved.current = true;
    setView(change);
  };
  useLayoutEffect(() => {
    isMoved.current = false;
  }, [subject]);
  useLayoutEffect(() => {
    if (!isMoved.current) setView(overview(SCALE_READABLE));
  }, [picture, subject]);
  const zoom = (factor: number, x?: number, y?: number): void => {
    const { clientWidth, clientHeight } = box.current!;
    move(before => zoomed(before, factor, x ?? clientWidth / 2, y ?? clientHeight / 2));
  };
  const { drag, isDragging } = useDrag(move);
  useLayoutEffect(() => {
    const element = box.current!;
    const turned = (event: WheelEvent): void => {
      event.preventDefault();
      const { left, top } = element.getBoundingClientRect();
      zoom(Math.exp(-event.deltaY / 400), event.clientX - left, event.clientY - top);
    };
    element.addEventListener('wheel', turned, { passive: false });
    element.addEventListener('pointerdown', drag);
    return () => {
      element.removeEventListener('wheel', turned);
      element.removeEventListener('pointerdown', drag);
    };
  }, []);

  const near = useMemo(() => neighbours(topology, chosen), [picture, chosen]);
  const nodes = new Map(topology.nodes.map(node => [node.id, node]));
  return (
    <div class={isDragging ? 'map dragging' : 'map'} ref={box}>
      {/* biome-ignore lint/a11y/useSemanticElements: a picture with links in it is no fieldset */}
      <svg aria-label="Exchanges and queues" role="group">
        <defs>
          <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" orient="auto">
            <path d="M0,0.5 L8,4 L0,7.5 z" />
          </marker>
        </defs>
        <g transform={`scale(${view.scale}) translate(${-view.x} ${-view.y})`}>
          {picture.frames.map(({ x, y, width, height }) => (
            <rect
              key={`${x} ${y}`}
              class="block"
              x={x - width / 2}
              y={y - height / 2}
              width={width}
              height={height}
              rx="9"
            />
          ))}
          {picture.ways.map(({ edge, path, middle }, i) => {
            const isNear = near === undefined || edge.from === chosen || edge.ends.has(chosen!);
            const isBusy = [...edge.ends].some(id => nodes.has(id) && isSome(amountOf(nodes.get(id)!, 'publish_rate')));
            return (
              <g
                key={`${edge.from} ${edge.to} ${i}`}
                class={`way ${edge.kind} ${isNear ? '' : 'far'} ${isBusy ? 'busy' : ''}`}
              >
                <path d={path} marker-end="url(#arrow)" />
                {(hasLabels(picture.ways) || (chosen !== undefined && isNear)) && (
                  <text x={middle.x} y={middle.y - 6}>
                    {labelOf(edge)}
                  </text>
                )}
                <title>{titleOf(edge)}</title>
              </g>
            );
          })}
          {topology.nodes.map(node => {
            const place = picture.places.get(node.id);
            if (place === undefined) return null;
            const { x, y, width, height } = place;
            const isFar = near !== undefined && !near.has(node.id);
            return (
              <g key={node.id} transform={`translate(${x - width / 2} ${y - height / 2})`}>
                <a
                  href={location.hash}
                  class={`thing ${node.kind} ${isFar ? 'far' : ''}`}
                  aria-label={spokenName(node)}
                  aria-current={node.id === chosen ? 'true' : undefined}
                  onClick={event => {
                    event.preventDefault();
                    if (node.id !== chosen) onChoose(node.id);
                    else if ((node.members ?? 1) > 1) onOpen(node);
                    else onChoose(undefined);
                  }}
                >
                  {(node.members ?? 1) > 1 && <rect x={4} y={4} width={width} height={height} rx={5} />}
                  <rect width={width} height={height} rx={node.kind === 'exchange' ? height / 2 : 5} />
                  <text x={width / 2} y={17}>
                    {shortName(node.name || '(default)')}
                  </text>{' '}
                  <text x={width / 2} y={32} class="numbers">
                    {numbersOf(node)}
                  </text>
                </a>
                <title>{node.name}</title>
              </g>
            );
          })}
        </g>
      </svg>
      <div class="zoom">
        <button type="button" aria-label="Zoom in" onClick={() => zoom(1.4)}>
          +
        </button>
        <button type="button" aria-label="Zoom out" onClick={() => zoom(1 / 1.4)}>
          −
        </button>
        <button type="button" onClick={() => move(() => overview(0))}>
          All
        </button>
      </div>
      {problem !== '' && <p class="warning state">The diagram could not be drawn: {problem}.</p>}
      {!isBusy && topology.nodes.length === 0 && <p class="note state">There is no exchange or queue to show.</p>}
      {isBusy && problem === '' && (
        <p class="note state" role="status">
          Laying out…
        </p>
      )}
    </div>
  );
}

const KINDS = {
  binding: '',
  alternate: 'alternate exchange',
  'dead-letter': 'dead letters',
  federation: 'federation',
} as const;

const titleOf = ({ kind, label, count: many = 1 }: TopologyEdge): string =>
  [KINDS[kind], many > 1 && kind === 'binding' ? plural(many, 'binding') : label].filter(Boolean).join(': ');

/** The name for screen readers and voice control, which begins with the visible text. */
function spokenName(node: TopologyNode): string {
  const name = node.name || '(default)';
  const short = shortName(name);
  return `${short} ${numbersOf(node)}, ${node.kind}${short === name ? '' : ` ${name}`}`;
}

function numbersOf(node: TopologyNode): string {
  const { kind, type, members = 1 } = node;
  if (kind !== 'queue') return members > 1 ? `${count(members)} similar · ${type}` : type;
  const messages = amountOf(node, 'messages');
  const length = messages === UNKNOWN ? 'unavailable' : count(messages);
  if (members > 1) return `${count(members)} similar · ${length}`;
  const [into, out] = [amountOf(node, 'publish_rate'), amountOf(node, 'deliver_rate')] as const;
  return [length, ...(isSome(into) || isSome(out) ? [`${rate(into)}/s in`, `${rate(out)}/s out`] : [])].join(' · ');
}

function neighbours({ edges }: Topology, chosen: string | undefined): ReadonlySet<string> | undefined {
  if (chosen === undefined) return undefined;
  const near = edges.filter(({ from, to }) => from === chosen || to === chosen);
  return new Set([chosen, ...near.flatMap(({ from, to }) => [from, to])]);
}

/** A view of the whole drawing if it is readable, otherwise of its beginning. */
function fitted({ width, height }: Picture, { clientWidth, clientHeight }: HTMLElement, scaleMin: number): View {
  const scale = Math.min(1, Math.max(scaleMin, Math.min(clientWidth / width, clientHeight / height)));
  const centre = (size: number, room: number): number => (size * scale < room ? (size - room / scale) / 2 : 0);
  return { scale, x: centre(width, clientWidth), y: centre(height, clientHeight) };
}

function zoomed({ x, y, scale }: View, factor: number, atX: number, atY: number): View {
  const next = Math.min(SCALE_MAX, Math.max(Math.min(SCALE_MIN, scale), scale * factor));
  // Zooms around the pointer.
  return { scale: next, x: x + atX / scale - atX / next, y: y + atY / scale - atY / next };
}

const CLICK_PX = 4;

function useDrag(setView: (change: (before: View) => View) => void) {
  const [isDragging, setDragging] = useState(false);
  const drag = (down: PointerEvent): void => {
    if ((down.target as Element).closest('button') !== null) return;
    let [lastX, lastY] = [down.clientX, down.clientY];
    const moved = ({ clientX, clientY }: PointerEvent): void => {
      if (Math.hypot(clientX - down.clientX, clientY - down.clientY) > CLICK_PX) setDragging(true);
      const [stepX, stepY] = [clientX - lastX, clientY - lastY];
      [lastX, lastY] = [clientX, clientY];
      setView(view => ({ ...view, x: view.x - stepX / view.scale, y: view.y - stepY / view.scale }));
    };
    const ended = (): void => {
      removeEventListener('pointermove', moved);
      setDragging(false);
    };
    addEventListener('pointermove', moved);
    addEventListener('pointerup', ended, { once: true });
    addEventListener('pointercancel', ended, { once: true });
  };
  return { drag, isDragging };
}
