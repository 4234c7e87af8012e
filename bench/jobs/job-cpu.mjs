// Publishes jobs of 200 bytes, works on them and awaits their results. Prints its own CPU per job, in microseconds.
// `bench/job-cpu.ts` starts this program. Its arguments: the URL of the client, HOST:PORT, and the number of jobs.
const [client, address, count] = process.argv.slice(2);
const LANES = 200;

const warren = await (await import(client)).connect(address);
const jobs = await warren.jobs(`cpu-${process.pid}`);
jobs.work(({ order }) => ({ order }), { concurrency: LANES });

const dataOf = order => ({
  order,
  customer: { name: 'Acme Trading Company', mail: 'accounts@example.com', phone: null },
  items: [
    { sku: 'A-100', count: 2, cents: 1_999 },
    { sku: 'B-2000', count: 1, cents: 450 },
  ],
});

async function run(total) {
  let left = total;
  const lane = async () => {
    while (left > 0) {
      const order = left--;
      if ((await (await jobs.publish(dataOf(order))).result()).order !== order) throw new Error('a wrong result');
    }
  };
  await Promise.all(Array.from({ length: LANES }, lane));
}

// The first jobs warm the code up.
await run(Math.ceil(count / 2));
const before = process.cpuUsage();
await run(Number(count));
const { user, system } = process.cpuUsage(before);
console.log((user + system) / count);
await warren.stop();
process.exit();
