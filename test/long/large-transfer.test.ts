// SPDX-License-Identifier: Apache-2.0
/** A zone that is large enough for two compiler threads. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Opcode } from "../../src/dns/protocol/iana.ts";
import { HELPER_SIZE_MIN } from "../../src/reconciler/compile/pool.ts";
import { compileZone } from "../../src/reconciler/compile/zone.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { servedZone } from "../../src/serving/table/zone-records.ts";
import { createSite, startTestDaemon, until } from "../support/daemon.ts";
import { askUdp } from "../support/daemon-client.ts";
import { findSavedZone, readSavedText, savedPath } from "../support/zones/saved-zones.ts";
import { startSimplePrimary } from "../support/zones/simple-primary.ts";
import { APEX } from "../support/zones/transfers.ts";

const HOSTS = Array.from({ length: 15_000 }, (_, i) => [
  `Host${i}.@ 60 A 192.0.${i >> 8}.${i & 255}`,
  `host${i}.@ ${60 + (i % 7)} TXT "${"text ".repeat(i % 30)}\\255"`,
  `host${i}.@ 60 MX ${i} Mail.Invalid.`,
]).flat();

test("each version has the digests of its saved records as text, and one with an error replaces nothing", async (t) => {
  const primary = await startSimplePrimary(t, { lines: () => HOSTS });
  const site = createSite(t, {
    remotes: { p: { addresses: [`127.0.0.1:${primary.port}`] } },
    zones: { "example.org": { primaries: ["p"] } },
  });
  const server = await startTestDaemon(site);
  const { table, control } = server.daemon.memory;
  const file = savedPath(site.path("state"));
  const served = () => servedZone(table, currentRoot(control), APEX);
  const servesFile = async (serial: number): Promise<void> => {
    await until(`serial ${serial} is served`, () => served()?.serial === serial);
    const octets = Buffer.from(readSavedText(file)!);
    const { built, faults } = compileZone({
      apex: "example.org.",
      file,
      octets,
      steered: [],
      known: null,
    });
    assert.deepEqual([faults, built?.serial], [[], serial]);
    assert.deepEqual([...served()!.shardDigests], [...built!.shards.digests]);
  };
  const publish = (...more: readonly string[]) => {
    primary.serial += 1;
    primary.lines = () => [...HOSTS.slice(0, 30_000), ...more, ...HOSTS.slice(30_000)];
    return askUdp(server.v4, { name: APEX, type: "SOA", opcode: Opcode.NOTIFY });
  };
  await servesFile(10);
  assert.ok(findSavedZone(file)!.size > HELPER_SIZE_MIN);

  await publish("host9.@ 60 AAAA 2001:db8::1");
  await servesFile(11);
  await publish("alias.@ 60 CNAME host1");
  await servesFile(12);

  const saved = findSavedZone(file)!.id;
  await publish("host1.@ 60 CNAME host2");
  await until("it is refused", async () => {
    const { body } = await server.api("/api/v1/zones/example.org");
    return JSON.stringify(body).includes("ZONE_CNAME_NOT_ALONE");
  });
  assert.equal(findSavedZone(file)!.id, saved);
  await servesFile(12);
});
