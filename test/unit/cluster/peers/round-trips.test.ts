import { expect, it } from 'vitest';
import { RoundTrips } from '../../../../src/cluster/peers/round-trips.ts';
import { histogramText } from '../../../../src/protocols/monitor/exposition.ts';

it('measures the most delayed message, without the time for which the peer has held it, whatever its clock says', () => {
  const [here, there] = [new RoundTrips(), new RoundTrips()];
  for (const sentMs of [0, 100, 300]) there.received(here.frame(sentMs)!, 9_400);
  here.received(there.frame(9_450)!, 452);
  expect([here.takeLateMs(), here.takeLateMs()]).toEqual([402, 0]);
  const lines = histogramText('trip', 'Trips', [[here, { peer: 'b' }]]).split('\n');
  expect(lines).toEqual(
    expect.arrayContaining([
      'trip_bucket{peer="b",le="0.25"} 0',
      'trip_bucket{peer="b",le="0.5"} 1',
      'trip_bucket{peer="b",le="+Inf"} 1',
      'trip_sum{peer="b"} 0.402',
      'trip_count{peer="b"} 1',
    ]),
  );
});
