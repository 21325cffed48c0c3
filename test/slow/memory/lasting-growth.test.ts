// SPDX-License-Identifier: Apache-2.0
/** Inputs that a server would have to take in again after each start, so that a failure would repeat. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { createSite, runAzimuth, startProcess, until, zoneText } from "../../support/daemon.ts";
import { askUdp } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { createCgroup, lacksCgroups } from "../../support/memory/cgroup.ts";
import { addressLines } from "../../support/memory/large-inputs.ts";
import {
  AS_INSTALLED,
  assertUnharmed,
  type LimitedServer,
  startLimitedServer,
  TRANSFER_KEY,
} from "../../support/memory/limited-server.ts";
import { missing, startPrimary } from "../../support/peers/primaries.ts";
import { freePort } from "../../support/ports.ts";

const skip = lacksCgroups() || missing("knot");

async function addSecondary(server: LimitedServer, zone: string, text: string, more = {}) {
  const options = { apex: `${zone}.`, text, notifyPort: null, key: TRANSFER_KEY };
  const primary = await startPrimary("knot", { ...options, folder: server.site.path(zone) });
  server.site.atEnd(primary.stop);

  const settings = { primaries: [`127.0.0.1:${primary.port}`], key: "transfer", ...more };
  const created = await server.api("POST", "/zones", { zone, settings });
  assert.equal(created.status, 201, created.text);
  return primary;
}

/** Each has a pool of its own, and so plans of its own. */
function makePolicies(first: number, count: number): object[] {
  const endpoints = { a: { pop: "fra", v4: "10.0.0.1" }, b: { pop: "iad", v4: "10.0.0.2" } };
  return Array.from({ length: count }, (_, i) => `p${first + i}`).flatMap((id) => [
    { kind: "pools", id, value: { endpoints } },
    { kind: "policies", id, value: { map: "world", pool: id } },
  ]);
}

test("a server with 384 MiB limits inputs that would keep using memory", { skip }, async (t) => {
  const server = await startLimitedServer(t, 384);
  const refresh = (zone: string) => server.api("POST", `/zones/${zone}/refresh`);

  await t.test("it fetches the whole zone when the differences do not fit", async () => {
    const lines = addressLines(50_000);
    const primary = await addSecondary(server, "large.example", zoneText(1, lines));
    await until(
      "the zone is served",
      async () => (await refresh("large.example")) && server.isServed("h1.large.example."),
    );

    primary.update(zoneText(2, lines.replaceAll("h", "g")));
    await until(
      "the change is served",
      async () => (await refresh("large.example")) && server.isServed("g1.large.example."),
    );
  });

  await t.test("it accepts no members from a catalog that has too many", async () => {
    const members = Array.from({ length: 100_000 }, (_, i) => `m${i}.zones PTR m${i}.example.`);
    const text = zoneText(1, 'version TXT "2"', members.join("\n"));
    await addSecondary(server, "catalog.example", text, { catalog: true });

    await until("the catalog is refused", async () => {
      await refresh("catalog.example");
      const { text } = await server.api("GET", "/zones/catalog.example");
      return /to serve its members, it needs \d+ MiB/.test(text);
    });
    assert.equal((await server.api("GET", "/zones/m1.example")).status, 404);
  });

  await t.test(
    "it refuses policies before their plans fill its memory, and can still drain",
    async () => {
      let reply = { status: 200, text: "" };
      for (let first = 0; reply.status === 200; first += 100) {
        assert.ok(first < 10_000, "no batch was refused");
        reply = await server.api("POST", "/resources", { changes: makePolicies(first, 100) });
      }
      assert.match(reply.text, /it needs .*MiB of memory/);

      const drained = runAzimuth(server.site, ["drain", "iad", "-c", server.site.configFile]);
      assert.equal(await drained.ended, 0, drained.stderr());
    },
  );

  assertUnharmed(server.process.stderr(), server.cgroup);
});

longTest(
  "a cluster refuses a revision whose files do not fit, also with --force",
  {
    skip,
  },
  async (t) => {
    const site = createSite(t, {});
    const run = async (...args: string[]) => {
      const command = runAzimuth(site, [...args, "-c", site.configFile]);
      return { code: await command.ended, text: command.stdout() + command.stderr() };
    };
    const cgroup = createCgroup(384);
    site.atEnd(() => until("the cgroup is empty", () => cgroup.remove() === undefined));

    rmSync(site.configFile);
    const addresses = [];
    for (const flag of ["--listen", "--api", "--address"])
      addresses.push(flag, `127.0.0.1:${await freePort()}`);
    const made = await run("init", "--cluster", "--start", "no", ...addresses);
    assert.equal(made.code, 0, made.text);
    const server = await startProcess(site, 1, cgroup.under);

    const apply = (serial: number, lines: string) => {
      site.write("next/azimuth.yaml", "zones:\n  large.example: { file: large.zone }\n");
      site.write("next/large.zone", zoneText(serial, lines));
      return run("apply", site.path("next/azimuth.yaml"), "--yes", "--force");
    };
    await until(
      "the first revision is made",
      async () => (await apply(1, "www A 192.0.2.1")).code === 0,
    );

    const texts = Array.from(
      { length: 20_000 },
      (_, i) => `t${i} TXT ${`"${"x".repeat(250)}" `.repeat(8)}`,
    );
    const refused = await apply(2, texts.join("\n"));
    assert.equal(refused.code, 1, refused.text + server.stderr().slice(-1500));
    assert.match(refused.text, /the revision was not made, because it needs \d+ MiB of memory/);

    const next = await apply(3, "www A 192.0.2.2");
    assert.equal(next.code, 0, next.text);
    assertUnharmed(server.stderr(), cgroup);
  },
);

/** Adds a name to the zone's file meanwhile, which shows when the zone has been built. */
async function restartWithName(server: LimitedServer, lines: string, name: string): Promise<void> {
  assertUnharmed(server.process.stderr(), server.cgroup);
  server.process.child.kill("SIGTERM");
  await server.process.ended;
  server.site.write("grown.zone", zoneText(1, lines, `${name} A 10.0.0.1`));
  server.cgroup.setLimit(512);
  await server.restart("SIGTERM");
}

const LONG_TEXT = `"${"x".repeat(250)}" `.repeat(239).trim();

longTest("a zone that has grown by long records is built after a restart", { skip }, async (t) => {
  const server = await startLimitedServer(t, 512);
  const lines = addressLines(20_000);
  server.site.write("grown.zone", zoneText(1, lines));
  server.sections.zones["grown.example"] = { file: "grown.zone" };
  await server.reload();
  await until("the zone is served", () => server.isServed("h0.grown.example."));

  let batches = 0;
  const grow = () => {
    batches += 1;
    const changes = Array.from({ length: 15 }, (_, i) => {
      return { name: `g${batches}-${i}.grown.example`, type: "TXT", ttl: 5, data: [LONG_TEXT] };
    });
    return server.api("POST", "/zones/grown.example/records", { changes });
  };

  let reply = await grow();
  while (reply.status === 200 && batches < 200) reply = await grow();
  t.diagnostic(`${(batches - 1) * 15} records were accepted`);
  assert.match(reply.text, /could not be built after a restart/);
  await restartWithName(server, lines, "first");
  await until("the zone is built", () => server.isServed("first.grown.example."));

  // A server with more memory accepts what this one cannot build.
  server.cgroup.setLimit(1536);
  await until("it grows again", async () => (await grow()).status === 200);
  while (batches < 70) assert.equal((await grow()).status, 200);
  await restartWithName(server, lines, "second");
  const isRefused = async () =>
    /MiB of memory/.test((await server.api("GET", "/zones/grown.example")).text);
  await until("the build is refused", isRefused);
  assert.match((await server.reload()).text, /MEMORY_SHORT/);
  assert.ok(await server.isServed("first.grown.example."));
  assertUnharmed(server.process.stderr(), server.cgroup);
});

longTest("a zone that has grown by addresses is built after a restart", { skip }, async (t) => {
  // A batch costs nearly a whole build, so most names come from the file.
  const lines = addressLines(500_000);
  const prepare = ({ zones }, site) => {
    site.write("grown.zone", zoneText(1, lines));
    zones["grown.example"] = { file: "grown.zone" };
  };
  const server = await startLimitedServer(t, 512, prepare, AS_INSTALLED);
  await until("the zone is served", () => server.isServed("h0.grown.example."));

  let names = 0;
  const add = async (count: number, addresses: number) => {
    const data = Array.from({ length: addresses }, (_, i) => `10.0.0.${i}`);
    const changes = Array.from({ length: count }, (_, i) => {
      return { name: `g${names + i}.grown.example`, type: "A", ttl: 5, data };
    });
    const reply = await server.api("POST", "/zones/grown.example/records", { changes });
    if (reply.status === 200) names += count;
    return reply;
  };

  // A zone of this size leaves room for ordinary changes.
  for (const count of [1, 100]) {
    const { status, text } = await add(count, 1);
    assert.equal(status, 200, text);
  }

  // The addresses of one name take far less in the table than in a build.
  let reply = await add(500, 50);
  while (reply.status === 200 && names < 30_000) reply = await add(500, 50);
  t.diagnostic(`${names} names were accepted`);
  assert.match(reply.text, /could not be built after a restart/);
  const countAddresses = async (i: number): Promise<number> => {
    const query = { name: `g${i}.grown.example.`, type: "A", edns: {} };
    return (await askUdp(server.address, query)).message.answers.length;
  };
  assert.deepEqual([await countAddresses(names - 1), await countAddresses(names)], [50, 0]);

  await restartWithName(server, lines, "first");
  await until("the zone is built", () => server.isServed("first.grown.example."));
  assert.equal(await countAddresses(names - 1), 50);
  assertUnharmed(server.process.stderr(), server.cgroup);
});
