import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Row, stepsOf, wordsOf } from './row.ts';

/** The files and changes of a git checkout, as they are when they are first asked for. */
export class Checkout {
  readonly head: string;
  readonly files: readonly string[];
  /** Files that differ from `head`, and new ones. */
  readonly uncommitted: readonly string[];
  readonly #root: string;
  readonly #changes = new Map<string, readonly string[] | undefined>();
  readonly #imports = new Map<string, readonly string[]>();

  constructor(root: string) {
    this.#root = root;
    this.head = this.#git('rev-parse', '--short=8', 'HEAD')[0]!;
    const added = this.#git('ls-files', '--others', '--exclude-standard');
    this.files = [...this.#git('ls-files'), ...added].filter(file => existsSync(join(root, file)));
    this.uncommitted = [...this.#git('diff', '--name-only', '--no-renames', 'HEAD'), ...added];
  }

  /** The files in which `head` differs from the commit; undefined if the clone does not have that commit. */
  changedSince(commit: string): readonly string[] | undefined {
    if (!this.#changes.has(commit)) {
      const isKnown = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: this.#root }).status === 0;
      this.#changes.set(commit, isKnown ? this.#git('diff', '--name-only', '--no-renames', commit, 'HEAD') : undefined);
    }
    return this.#changes.get(commit);
  }

  /**
   * The number of files in the row's narrowest path that contains one of the changed files; undefined if none of them concerns the row.
   * The files that the row's own files import count as one path.
   */
  distance(row: Row, changed: readonly string[]): number | undefined {
    if (changed.length === 0) return undefined;
    const own = [...stepsOf(row, 'short'), ...stepsOf(row, 'full')].flatMap(step => step.files);
    const sizes = [...wordsOf(row.paths), ...own]
      .filter(path => filesIn(path, changed).length > 0)
      .map(path => filesIn(path, this.files).length);
    const imported = new Set(own.flatMap(path => filesIn(path, this.files)));
    for (const file of imported) for (const other of this.#importsOf(file)) imported.add(other);
    if (changed.some(file => imported.has(file))) sizes.push(imported.size);
    return sizes.length === 0 ? undefined : Math.min(...sizes);
  }

  /** The files outside `src` that a file imports, or names by a relative path. Each test imports most of `src` in the end. */
  #importsOf(file: string): readonly string[] {
    if (!this.#imports.has(file)) {
      const text = file.endsWith('.ts') ? readFileSync(join(this.#root, file), 'utf8') : '';
      const named = [...text.matchAll(/'([\w./-]+\.(?:ts|[cm]js|py|sh))'/g)].map(([, to]) => join(dirname(file), to!));
      this.#imports.set(
        file,
        named.filter(path => !path.startsWith('src/') && existsSync(join(this.#root, path))),
      );
    }
    return this.#imports.get(file)!;
  }

  #git(...words: readonly string[]): string[] {
    const text = execFileSync('git', ['-c', 'core.quotePath=false', ...words], { cwd: this.#root, encoding: 'utf8' });
    return text.split('\n').filter(line => line !== '');
  }
}

/** The files that a path of a row names. */
export function filesIn(path: string, files: readonly string[]): string[] {
  const pattern = new RegExp(`^${path.replaceAll('.', '\\.').replaceAll('*', '.*')}(/|$)`);
  return files.filter(file => pattern.test(file));
}
