import { render } from 'preact';
import '@fontsource-variable/inter/wght.css';
import './styles/base.css';
import './styles/frame.css';
import './styles/parts.css';
import './styles/pages.css';
import './styles/jobs.css';
import './styles/timeline.css';
import './styles/topology.css';
import './styles/webhooks.css';
import './styles/schedules.css';
import { App } from './app.tsx';

render(<App />, document.body);
