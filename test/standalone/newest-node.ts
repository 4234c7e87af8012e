import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { portOf } from '../../src/cli/server/dev-nodes.ts';
import { CLIENT_PORTS, PORT_NAMES } from '../../src/node/config/client-ports.ts';
import { type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';

/**
 * The packages and the client with the newest Node.js of conda-forge and the newest npm. Needs `micromamba` and npm's registry.
 *
 *   npm run long -- newest-node
 */
const ROOT = join(import.meta.dirname, '../..');
const APPLICATION = `
import { connect } from 'warren-client';
await using warren = await connect(process.argv[2], { tls: true });
const jobs = await warren.jobs('squares');
jobs.work(number => number ** 2);
console.log(await (await jobs.publish(7)).result());`;

const directory = mkdtempSync(join(tmpdir(), 'warren-newest-'));
const tools = join(directory, 'tools');
const certificates = new Certificates();

function run(command: string, cwd = directory): string {
  progress(command);
  const env = { ...process.env, PATH: `${tools}/bin:${process.env.PATH}` };
  return execFileSync('sh', ['-c', command], { cwd, env, encoding: 'utf8' }).trim();
}

function install(): void {
  run(`micromamba create --yes --quiet --prefix ${tools} --channel conda-forge nodejs`);
  run(`npm install --global --prefix ${tools} --no-audit npm@latest`);
  const build = `(await import('./scripts/packaging/make-packages.ts')).makePackages('${directory}/release', { processors: [] })`;
  run(`node --input-type=module --eval "${build}"`, ROOT);
  writeFileSync(join(directory, 'package.json'), '{}');
  writeFileSync(join(directory, 'app.mjs'), APPLICATION);
  run('npm install --no-audit ./release/*.tgz');
}

/** Further lines of the section `listen`. */
const tlsPorts = (offset: number): string =>
  PORT_NAMES.filter(name => name.endsWith('Tls'))
    .map(name => `  ${name}Port: ${name === 'grpcTls' ? portOf(name, 0, offset) : 'off'}`)
    .join('\n');

function runsJob(address: string): Criterion {
  const env = { NODE_EXTRA_CA_CERTS: certificates.tls.authorityFile };
  const { status, stdout, stderr } = spawnSync(`${tools}/bin/node`, ['app.mjs', address], {
    cwd: directory,
    env,
    timeout: 120_000,
  });
  const said = `${stdout}${stderr}`.trim();
  progress(said);
  return fact(`a job over TLS to ${address}, without a warning`, status === 0 && said === '49');
}

await runAcceptance('the newest Node.js and npm', async () => {
  let cluster: ServerCluster | undefined;
  try {
    install();
    progress(`Node.js ${run('node --version')}, npm ${run('npm --version')}`);
    const { certificateFile, keyFile } = certificates.tls;
    cluster = await ServerCluster.start({
      nodes: 1,
      program: () => join(directory, 'node_modules/warren/bin/warren.js'),
      // The first word of the command is the Node.js of this process.
      wrap: () => ['sh', '-c', `exec ${tools}/bin/node --throw-deprecation "$@"`],
      configuration: ({ grpc }) => tlsPorts(grpc - CLIENT_PORTS.grpc.port),
      environment: { WARREN_TLS_CERTIFICATE_FILE: certificateFile, WARREN_TLS_KEY_FILE: keyFile },
    });
    const port = portOf('grpcTls', 0, cluster.portOffset);
    return [
      fact(
        'the package warren has its lock file',
        run('tar -tf release/warren-[0-9]*.tgz').includes('npm-shrinkwrap.json'),
      ),
      ...['127.0.0.1', 'localhost'].map(host => runsJob(`${host}:${port}`)),
    ];
  } finally {
    await cluster?.stop();
    certificates.remove();
    rmSync(directory, { recursive: true, force: true });
  }
});
