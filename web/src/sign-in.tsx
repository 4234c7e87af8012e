import { useEffect, useState } from 'preact/hooks';
import type { Issuer, Session } from '../../src/http-api/access.ts';
import { api, textOf } from './lib/api.ts';
import { findIssuer, goToIssuer } from './lib/issuer.ts';
import { keepToken } from './lib/token.ts';
import { TextField } from './parts/fields.tsx';
import mark from './warren.svg';

/** The node's error messages in the words of the web UI. */
const REFUSALS: Readonly<Record<string, string>> = {
  'Login failed': 'Wrong user name or password.',
  'Not management user': 'This user needs a tag, such as management, to use the web UI.',
};

interface SignInProps {
  /** The error of the last login. */
  readonly problem: string;
  /** Why the node serves no logins at present, or empty. */
  readonly outage: string;
  readonly onUser: (user: Session) => void;
}

export function SignIn({ problem: earlier, outage, onUser }: SignInProps) {
  const [username, setUsername] = useState('');
  const [password, setPassword] = useState('');
  const [problem, setProblem] = useState(earlier);
  // The refusal of a login during an outage ends with it.
  useEffect(() => () => setProblem(shown => (shown === outage ? '' : shown)), [outage]);
  const [isRunning, setRunning] = useState(false);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    setRunning(true);
    keepToken(undefined);
    try {
      const user = await api('POST', 'warren/session', { username, password });
      // A token in the field for the password opens no session.
      if (typeof user.endsAtMs === 'number') keepToken({ text: password });
      onUser(user);
    } catch (error) {
      setProblem(REFUSALS[textOf(error)] ?? textOf(error));
      setRunning(false);
    }
  };
  const [issuer, setIssuer] = useState<Issuer | undefined>();
  useEffect(() => {
    findIssuer().then(setIssuer, () => {});
  }, []);
  return (
    <main class="sign-in">
      <form onSubmit={event => void submit(event)}>
        <h1>
          <img src={mark} alt="" width="28" height="28" /> Warren
        </h1>
        <TextField label="User" value={username} onChange={setUsername} autoComplete="username" hasFocus isRequired />
        <TextField
          label="Password"
          type="password"
          value={password}
          onChange={setPassword}
          autoComplete="current-password"
        />
        {(outage || problem) !== '' && (
          <p class="problem" role="alert">
            {outage || problem}
          </p>
        )}
        <button type="submit" class="primary" disabled={isRunning}>
          {isRunning ? 'Signing in…' : 'Sign in'}
        </button>
        {issuer !== undefined && (
          <button type="button" onClick={() => void goToIssuer(issuer).catch(error => setProblem(textOf(error)))}>
            Sign in at {new URL(issuer.authorization_endpoint).host}
          </button>
        )}
      </form>
    </main>
  );
}
