import { wordsOf } from '../../test/soak/row.ts';
import { SECTIONS } from '../../test/soak/table.ts';
import { replaceTable } from './argument-texts.ts';

/** docs/develop/testing.md with a table for each section of the soak. */
export const withSoakTables = (page: string): string =>
  Object.entries(SECTIONS).reduce(
    (text, [section, rows]) =>
      replaceTable(text, section, [
        ['row', 'what it shows', 'needs', 'form for a release'],
        ...rows.map(({ name, shows, needs, release = 'short' }) => [
          `\`${name}\``,
          shows,
          wordsOf(needs).map(needText).join(', '),
          release,
        ]),
      ]),
    page,
  );

const needText = (need: string): string => (need === 'root' ? need : `\`${need}\``);
