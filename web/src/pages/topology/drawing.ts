import { useEffect, useState } from 'preact/hooks';
import type { Topology } from '../../lib/counts.ts';
import type { Picture } from './graph.ts';

interface Drawing {
  readonly shape: string;
  readonly topology: Topology;
  readonly subject: string;
  readonly picture: Picture;
}

interface Drawn {
  /** The last drawing with its content. Undefined before the first one. */
  readonly drawing: Drawing | undefined;
  readonly isBusy: boolean;
  readonly problem: string;
}

/** Draws a topology in a worker, because a large one takes seconds. */
export function useDrawing(topology: Topology, subject: string): Drawn {
  // The layout depends only on the nodes and edges, not on their numbers.
  const shape = JSON.stringify([
    topology.nodes.map(({ id, name }) => [id, name]),
    topology.edges.map(({ from, to, kind, label }) => [from, to, kind, label]),
  ]);
  const [drawing, setDrawing] = useState<Drawing | undefined>();
  const [problem, setProblem] = useState('');
  useEffect(() => {
    const worker = new Worker(new URL('./layout-worker.ts', import.meta.url), { type: 'module' });
    worker.onmessage = ({ data }: MessageEvent<Picture>) => {
      setDrawing({ shape, topology, subject, picture: data });
      setProblem('');
      worker.terminate();
    };
    worker.onerror = ({ message }) => setProblem(message || 'the browser did not start its script');
    worker.postMessage(topology);
    return () => worker.terminate();
  }, [shape]);
  const isBusy = drawing?.shape !== shape;
  return { drawing: drawing && !isBusy ? { ...drawing, topology, subject } : drawing, isBusy, problem };
}
