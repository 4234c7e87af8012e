import type { Topology } from '../../../../src/http-api/topology.ts';
import { drawn } from './graph.ts';

addEventListener('message', ({ data }: MessageEvent<Topology>) => postMessage(drawn(data)));
