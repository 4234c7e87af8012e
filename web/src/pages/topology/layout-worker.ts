import type { Topology } from '../../lib/counts.ts';
import { drawn } from './graph.ts';

addEventListener('message', ({ data }: MessageEvent<Topology>) => postMessage(drawn(data)));
