// SPDX-License-Identifier: Apache-2.0
/** A server with 512 MiB gets large inputs by every way in, while a client keeps asking it. SEED draws other sizes. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { until } from "../../support/daemon.ts";
import { requesterOf } from "../../support/limited.ts";
import { isLong, longTest, rounds, skipUnlessLong } from "../../support/long.ts";
import { lacksCgroups } from "../../support/memory/cgroup.ts";
import {
  generateTexts,
  WAYS,
  WAYS_OF_STEERING,
  type Way,
} from "../../support/memory/large-inputs.ts";
import {
  assertUnharmed,
  keepAsking,
  type LimitedServer,
  startLimitedServer,
} from "../../support/memory/limited-server.ts";
import { missing } from "../../support/peers/primaries.ts";
import { createPrng, nextRandom } from "../../support/prng.ts";

const skip = lacksCgroups() || missing("nsd");
const seed = Number(process.env["SEED"] ?? (isLong ? Date.now() % 1_000_000 : 20_270_104));
const prng = createPrng(seed);
const CLEAR_REFUSAL =
  /it needs .*MiB of memory.* 512 MiB|other work is using the memory|raise node\.limits\.tableMiB/;

const SHARE_MIN = 0.02;

/** From the least to all, and as often below 14 % as above. */
const drawShare = (): number => SHARE_MIN ** (nextRandom(prng) / 2 ** 32);

let zoneCount = 0;

/** Returns whether the input was taken. */
async function send(
  t: TestContext,
  server: LimitedServer,
  [name, way]: [string, Way],
  share: number,
) {
  zoneCount += 1;
  const { refusal, isServed } = await way(server, `z${zoneCount}.example`, share);

  const label = `${name} at ${(100 * share).toFixed(0)} %, seed ${seed}`;
  t.diagnostic(`${label}: ${refusal === null ? "taken" : "refused"}`);
  if (refusal !== null) assert.match(refusal, CLEAR_REFUSAL, label);
  if (isServed !== null) assert.equal(isServed, refusal === null, `${label}: ${refusal}`);
  return refusal === null;
}

/** Runs `work` on a new server, and checks afterwards that nothing else has noticed it. */
async function withServer(t: TestContext, work: (server: LimitedServer) => Promise<void>) {
  const server = await startLimitedServer(t, 512);
  const countLost = await keepAsking(server);
  await work(server);

  assert.equal(await countLost(), 0);
  assertUnharmed(server.process.stderr(), server.cgroup);
  const record = { ttl: 5, data: ["192.0.2.9"] };
  const changed = await server.api("PUT", "/zones/example.org/records/last.example.org/A", record);
  assert.equal(changed.status, 200, changed.text);
}

/** CI has zone files and new zones in the test with 256 MiB, and policies in lasting-growth.test.ts. */
const MAIN_WAYS = [
  "a secondary zone",
  "a dry run by a token for ACME",
  "a compressed database",
  "a latency file",
];

test(
  "the largest input of each kind is served, or refused with the memory that it needs",
  { skip },
  (t) =>
    withServer(t, async (server) => {
      await t.test(
        "a patch that can be parsed but never made is refused before it is planned",
        async () => {
          const patch = WAYS["a patch by the API of PowerDNS"]!;
          assert.match(
            (await patch(server, "patched.example", 0.6)).refusal!,
            /^413 .*needs \d+ MiB/s,
          );
        },
      );
      for (const way of Object.entries({ ...WAYS, ...WAYS_OF_STEERING })) {
        const skip = !MAIN_WAYS.includes(way[0]) && skipUnlessLong;
        await t.test(way[0], { skip }, async (t) => {
          await send(t, server, way, 1);
        });
      }
    }),
);

longTest(
  "the server survives inputs of random sizes, one by one and then all at once",
  {
    skip,
  },
  async (t) => {
    for (let round = 0; round < rounds(1, 3); round += 1) {
      await withServer(t, async (server) => {
        const alone = Object.entries(isLong ? { ...WAYS, ...WAYS_OF_STEERING } : WAYS_OF_STEERING);
        for (const way of alone) await send(t, server, way, drawShare());
        for (const way of Object.entries(WAYS_OF_STEERING))
          assert.ok(await send(t, server, way, SHARE_MIN), `${way[0]} was refused`);

        const taken = await Promise.all(
          Object.entries(WAYS).map((way) => send(t, server, way, drawShare())),
        );
        assert.ok(taken.includes(true), "no input was taken");
      });
    }
  },
);

longTest("four new zones that do not fit together wait for each other", { skip }, (t) =>
  withServer(t, async (server) => {
    const way: [string, Way] = ["a new zone", WAYS["a new zone"]!];
    const taken = await Promise.all([1, 2, 3, 4].map(() => send(t, server, way, 1)));
    assert.deepEqual(taken, [true, true, true, true]);
  }),
);

test("a server with 256 MiB stays usable", { skip }, async (t) => {
  const server = await startLimitedServer(t, 256);

  await t.test("it changes records and steering, with a dry run", async () => {
    const record = { ttl: 5, data: ["192.0.2.9"] };
    const changed = await server.api("PUT", "/zones/example.org/records/a.example.org/A", record);
    assert.equal(changed.status, 200, changed.text);
    for (const query of ["?dryRun=true", ""]) {
      const path = `/resources/endpoints/www/fra1${query}`;
      const reply = await server.api("PATCH", path, { set: { weight: 5 } });
      assert.equal(reply.status, 200, reply.text);
    }
  });

  await t.test("it refuses an oversized zone file with a finding", async () => {
    const { refusal } = await WAYS["a zone file with $GENERATE"]!(server, "large.example", 1);
    assert.match(refusal!, /MEMORY_SHORT/);
  });

  await t.test("it checks the rights of a token before it expands $GENERATE", async () => {
    const send = requesterOf({ daemon: { api: [server.process.url] } }, "acme");
    const body = { text: generateTexts("g$", 40_000) };
    for (const zone of ["example.org", "other.example"]) {
      const reply = await send("POST", `/api/v1/zones/${zone}/import?dryRun=true`, body);
      assert.equal(reply.status, 403, reply.text);
    }
  });

  await t.test("it accepts a refused input once its limit is raised", async () => {
    const newZone = WAYS["a new zone"]!;
    assert.match((await newZone(server, "large.example", 1)).refusal!, /^413 .*"memory-short"/s);

    server.cgroup.setLimit(768);
    await until("the server knows its limit", async () => {
      const { text } = await server.api("GET", "/../../metrics");
      return text.includes(`azimuth_memory_limit_bytes ${768 * 2 ** 20}`);
    });
    assert.deepEqual(await newZone(server, "large.example", 1), { refusal: null, isServed: true });
  });
});
