import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathWithPython } from '../clients/libraries.ts';
import { TUTORIAL } from '../harness/documents/samples.ts';
import { type Criterion, fact, runAcceptance } from '../harness/load/acceptance.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Follows docs/use/tutorial.md in Python and in Node.js: saves its programs, types its commands, and expects what it promises. Only the
 * ports differ from the page, and the redrive uses the command line.
 *
 *   npm run long -- tutorial
 */
const ROOT = join(import.meta.dirname, '../..');
const STEPS = readFileSync(join(ROOT, TUTORIAL), 'utf8').split(/^## (?=\d)/m);
const WAIT = { timeoutMs: 60_000 };
const PATH = pathWithPython();

type Language = 'python' | 'js';

interface Running {
  readonly child: ChildProcess;
  /** The exit code. */
  readonly ended: Promise<number | null>;
  output: string;
  errors: string;
}

class Reader {
  readonly #language: Language;
  readonly #cluster: DevCluster;
  readonly #folder = mkdtempSync(join(tmpdir(), 'warren-tutorial-'));
  /** The blocks of the present step that the reader has not reached yet. */
  #blocks: { readonly language: string; readonly code: string }[] = [];
  #worker: Running | undefined;
  #workerCommand = '';

  constructor(language: Language, cluster: DevCluster) {
    this.#language = language;
    this.#cluster = cluster;
    mkdirSync(join(this.#folder, 'node_modules'));
    symlinkSync(ROOT, join(this.#folder, 'node_modules/warren'));
    symlinkSync(join(ROOT, 'integrations/node'), join(this.#folder, 'node_modules/warren-client'));
  }

  async follow(): Promise<void> {
    this.#begin(1);
    await this.#type(/^$/);
    await this.#type(/^confirmed$[\s\S]*\bjobs\.failed\b/m);
    this.#workerCommand = this.#nextCommands();
    await this.#restartWorker();
    await this.#sees('began first\ndone first');

    this.#begin(2);
    await this.#type(/^confirmed$/m);
    await this.#sees('began slow');
    await this.#restartWorker();
    await this.#sees('done slow');

    this.#begin(3);
    await this.#type(/refused/, 1);
    await this.#type(/^confirmed$/m);
    await this.#sees('done slow..........\nbegan safe\ndone safe');

    this.#begin(4);
    await this.#type(/^confirmed$/m);
    await this.#sees('began payment\n'.repeat(2));
    await this.#type(/^$/);
    await this.#sees('done payment');

    this.#begin(5);
    await this.#type(/^confirmed$/m);
    const isDead = async () =>
      /^jobs\.failed /m.test((await this.#run('npx --no-install warren messages failures')).output);
    await this.#sees('began refund\n'.repeat(3));
    await eventually('the dead letter', isDead, WAIT);
    await this.#type(/^$/);
    await this.#run('npx --no-install warren messages redrive jobs.failed');
    await this.#sees(`done payment\n${'began refund\n'.repeat(4)}done refund`);

    this.#begin(6);
    await this.#type(/^confirmed$/m);
    await this.#sees('done survivor');
    this.#begin(STEPS.length);
  }

  async leave(): Promise<void> {
    await this.#stopWorker();
    rmSync(this.#folder, { recursive: true });
  }

  #begin(step: number): void {
    if (this.#blocks.some(({ language }) => language === 'sh'))
      throw new Error(`commands before step ${step} are left`);
    const blocks = [...(STEPS[step] ?? '').matchAll(/^```(\w+)\n([\s\S]*?)^```$/gm)];
    this.#blocks = blocks.map(([, language, code]) => ({ language: language!, code: code! }));
  }

  /** Saves the programs that stand before the next commands. */
  #savePrograms(): void {
    while (this.#blocks.length > 0 && this.#blocks[0]!.language !== 'sh') {
      const { language, code } = this.#blocks.shift()!;
      const atHome = code.replace(/\b[57]67[234]\b/g, port => String(Number(port) + this.#cluster.portOffset));
      if (language === this.#language) writeFileSync(join(this.#folder, /^\S+ (\S+)/.exec(code)![1]!), atHome);
    }
  }

  #nextCommands(): string {
    this.#savePrograms();
    const { code } = this.#blocks.shift()!;
    const chosen = code.replace(/^(.*?) +# or: (.*)$/gm, this.#language === 'js' ? '$1' : '$2');
    return chosen.replace('PID', String(this.#cluster.nodes[0]!.pid));
  }

  #start(commands: string): Running {
    const env = {
      ...process.env,
      PATH,
      PYTHONUNBUFFERED: '1',
      WARREN_ADDRESS: `127.0.0.1:${this.#cluster.nodes[0]!.grpc}`,
    };
    const script = commands.replaceAll(
      'npx --no-install warren',
      `"${process.execPath}" "${join(ROOT, 'bin/warren.js')}"`,
    );
    const child = spawn('bash', ['-e', '-c', script], { cwd: this.#folder, env, stdio: ['ignore', 'pipe', 'pipe'] });
    own(child.pid!);
    const ended = once(child, 'close').then(() => {
      disown(child.pid!);
      return child.exitCode;
    });
    const running = { child, ended, output: '', errors: '' };
    child.stdout.on('data', chunk => {
      running.output += String(chunk);
    });
    child.stderr.on('data', chunk => {
      running.errors += String(chunk);
    });
    return running;
  }

  async #run(commands: string, wantedCode = 0): Promise<Running> {
    const running = this.#start(commands);
    const code = await running.ended;
    if (code !== wantedCode) throw new Error(`${commands} has ended with ${code}: ${running.errors}`);
    return running;
  }

  async #type(wanted: RegExp, wantedCode = 0): Promise<void> {
    const commands = this.#nextCommands();
    const { output, errors } = await this.#run(commands, wantedCode);
    if (!wanted.test(output + errors)) throw new Error(`${commands} has printed: ${output}${errors}`);
  }

  async #stopWorker(): Promise<void> {
    this.#worker?.child.kill('SIGINT');
    await this.#worker?.ended;
  }

  async #restartWorker(): Promise<void> {
    await this.#stopWorker();
    this.#savePrograms();
    this.#worker = this.#start(`exec ${this.#workerCommand}`);
  }

  async #sees(text: string): Promise<void> {
    await eventually(text, () => this.#worker!.output.includes(text), WAIT).catch(() => {
      throw new Error(`the worker has printed ${JSON.stringify(this.#worker!.output)}, not ${JSON.stringify(text)}`);
    });
  }
}

async function followIn(language: Language): Promise<Criterion> {
  const cluster = await DevCluster.start();
  const reader = new Reader(language, cluster);
  const failure = await reader.follow().then(() => undefined, String);
  await reader.leave();
  await cluster.stop();
  return fact(`all steps in ${language}`, failure === undefined, failure);
}

await runAcceptance('The tutorial', () => Promise.all([followIn('python'), followIn('js')]));
