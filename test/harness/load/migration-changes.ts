import { HttpTestClient } from '../clients/http-client.ts';
import { eventually } from '../waiting.ts';

/** The number of users, and of policies, that can be deleted on each side. */
const ROUNDS_MAX = 40;
const SECTIONS = ['users', 'permissions', 'policies'];

const policyOf = (max: number) => ({ pattern: '^no-queue$', definition: { 'max-length': max }, 'apply-to': 'queues' });
const permissionOf = (read: string) => ({ configure: '', write: '', read });

/** Operators who change and delete policies, users and permissions on both sides of a migration, each side in its own way. */
export class OperatorChanges {
  /** The definitions that a command has removed, changed or brought back. */
  readonly undone: string[] = [];
  rounds = 0;
  readonly #sides: readonly HttpTestClient[];

  /** Takes the ports of the HTTP APIs. */
  constructor(old: number, young: number) {
    this.#sides = [old, young].map(port => new HttpTestClient(port));
  }

  /** Creates the definitions on the old broker. */
  async prepare(): Promise<void> {
    for (let i = 0; i < 2 * ROUNDS_MAX; i++) {
      await this.#change(0, 'PUT', `policies/%2F/deleted-${i}`, policyOf(1));
      for (const user of [`deleted-${i}`, `withdrawn-${i}`]) {
        await this.#change(0, 'PUT', `users/${user}`, { password_hash: '', tags: '' });
        await this.#change(0, 'PUT', `permissions/%2F/${user}`, permissionOf('.*'));
      }
    }
  }

  /** Makes changes, runs the command, and compares. Only the first `begin` may add definitions. */
  async around<Result>(command: () => Promise<Result>, { mayAdd = false } = {}): Promise<Result> {
    for (const side of [0, 1]) {
      const i = 2 * this.rounds + side;
      await this.#change(side, 'PUT', 'policies/%2F/changed', policyOf(i + 1));
      await this.#change(side, 'PUT', 'users/changed', { password: `secret-${i}`, tags: '' });
      await this.#change(side, 'PUT', 'permissions/%2F/changed', permissionOf(`^${i}$`));
      for (const path of [`policies/%2F/deleted-${i}`, `users/deleted-${i}`, `permissions/%2F/withdrawn-${i}`]) {
        await this.#change(side, 'DELETE', path);
      }
    }
    this.rounds++;
    const before = await this.#definitions();
    const result = await command();
    const after = await this.#definitions();
    this.undone.push(...before.filter(one => !after.includes(one)));
    if (!mayAdd) this.undone.push(...after.filter(one => !before.includes(one)));
    return result;
  }

  /** Repeats the request, because nodes are killed meanwhile. The new broker has nothing to delete before the first `begin`. */
  async #change(side: number, method: string, path: string, body?: object): Promise<void> {
    await eventually(`${method} ${path}`, async () => {
      const { status } = await this.#sides[side]!.ask(method, `/api/${path}`, body);
      return status < 300 || (method === 'DELETE' && status === 404);
    });
  }

  async #definitions(): Promise<readonly string[]> {
    const documents = await Promise.all(
      this.#sides.map(side => side.get<Record<string, object[]>>('/api/definitions')),
    );
    return documents.flatMap((document, side) =>
      SECTIONS.flatMap(section => document[section]!.map(entry => `${side} ${section} ${JSON.stringify(entry)}`)),
    );
  }
}
