/** The libraries of `requirements.txt` and `pom.xml`. The first call fetches them into `node_modules/.cache`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

const ROOT = join(import.meta.dirname, '../..');
const CACHE = join(ROOT, 'node_modules/.cache');

/** The version on which `warren_celery` is developed. */
export const PYTHON_VERSION = readFileSync(join(ROOT, 'integrations/celery/.python-version'), 'utf8').trim();

export const JAVAC = ['javac', '--release', '25', '-Xlint:all,-classfile', '-Werror'] as const;

export const BUILD_CLASSPATH = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath';

/** Returns a folder that `script` has filled, as `$FOLDER`, from today's `$MANIFEST`. Tests that run at the same time wait for each other. */
function installed(name: string, manifest: string, script: string): string {
  const folder = join(CACHE, name);
  const env = { ...process.env, FOLDER: folder, MANIFEST: join(import.meta.dirname, manifest) };
  const once = `cmp --silent "$MANIFEST" "$FOLDER/manifest" && exit
    rm -rf "$FOLDER"
    ${script}
    cp "$MANIFEST" "$FOLDER/manifest"`;
  mkdirSync(CACHE, { recursive: true });
  execFileSync('flock', [`${folder}.lock`, 'sh', '-ec', once], { env, stdio: ['ignore', 2, 2] });
  return folder;
}

/** A Python with the libraries. Any other version than the usual one comes from conda-forge. */
export function providePython(version = PYTHON_VERSION): string {
  const create =
    version === PYTHON_VERSION
      ? `python${version} -m venv "$FOLDER"`
      : `micromamba create --yes --quiet --prefix "$FOLDER" --channel conda-forge python=${version} pip`;
  const install = '"$FOLDER/bin/python" -m pip install --quiet --root-user-action=ignore --requirement "$MANIFEST"';
  return join(installed(`python-${version}`, 'requirements.txt', `${create}\n${install}`), 'bin/python');
}

/** A value for `PATH` with which commands of the manual find that Python and its programs. */
export const pathWithPython = (): string => dirname(providePython()) + delimiter + process.env.PATH;

/** The class path of RabbitMQ's client for Java. */
export function provideJars(): string {
  const list = `mvn --batch-mode --quiet --file "$MANIFEST" ${BUILD_CLASSPATH} -Dmdep.outputFile="$FOLDER/class-path"`;
  return readFileSync(join(installed('java', 'pom.xml', list), 'class-path'), 'utf8');
}

/** The files, by their names, that make a folder a module with the libraries of the samples in Go. */
export const goModule = (): Record<string, string> =>
  Object.fromEntries(
    ['go.mod', 'go.sum'].map(file => [file, readFileSync(join(ROOT, 'examples/libraries', file), 'utf8')]),
  );
