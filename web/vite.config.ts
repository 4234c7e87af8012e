import { defineConfig } from 'vite';
import { licences } from './licences.ts';

export default defineConfig({
  root: import.meta.dirname,
  // Behind a proxy the web UI may have any prefix.
  base: './',
  plugins: [licences()],
  build: {
    outDir: '../dist/web',
    emptyOutDir: true,
    target: 'es2023',
    assetsInlineLimit: 0,
    // The polyfill is an inline script, which the node's content security policy forbids.
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    // A busy machine is no fault of the build.
    rolldownOptions: { checks: { bundlerTimings: false } },
  },
  logLevel: 'warn',
});
