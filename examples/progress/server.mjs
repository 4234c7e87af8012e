// Shows the progress of the job 4711 at http://localhost:8080/4711. Start it in this folder, with the addresses of your nodes:
// PASSWORD=... node server.mjs
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { connect } from 'warren-client';

const warren = await connect(['10.0.0.1', '10.0.0.2', '10.0.0.3'], { user: 'shop', password: process.env.PASSWORD });
const reports = await warren.jobs('reports');

createServer(async ({ url }, response) => {
  if (!url.startsWith('/events/')) return response.end(await readFile('report.html'));
  const left = new AbortController();
  response.on('close', () => left.abort());
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  try {
    for await (const { state, progress } of reports.job(url.slice(8)).watch({ signal: left.signal })) {
      response.write(`data: ${JSON.stringify({ state, percent: progress?.percent ?? 0 })}\n\n`);
    }
  } catch (error) {
    console.error(error);
  }
  response.end();
}).listen(8080, '127.0.0.1'); // before you open it to others, check who may see each job
