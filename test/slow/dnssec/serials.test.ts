// SPDX-License-Identifier: Apache-2.0
/** A signed zone has two serials: that of its source, which changes refer to, and the one that is served. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { SAVED_TABLE_NAME } from "../../../src/runtime/dataplane/saved/saved-name.ts";
import {
  createSite,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { askSigned } from "../../support/dnssec/signed-site.ts";

const ZONE = "/api/v1/zones/file.test";

const sections = (transferSteered?: string) => ({
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: { web: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" } } } },
  policies: { web: { pool: "web" } },
  zones: {
    "file.test": {
      file: "zone",
      dnssec: "on",
      steer: { www: "web" },
      ...(transferSteered && { transferSteered, allowTransfer: ["127.0.0.1"] }),
    },
  },
});

async function servedSerial({ v4 }: TestDaemon): Promise<number> {
  const { data, signatures } = await askSigned(v4, "file.test", "SOA");
  return signatures.length === 0 ? 0 : Number(data[0]!.split(" ")[2]);
}

async function start(t: TestContext) {
  const site = createSite(t, sections("flatten"));
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);
  await until("it is signed", () => servedSerial(server));
  return { site, server };
}

test("API changes increment the serial of the source", async (t) => {
  const { server } = await start(t);
  const { etag } = (await server.api(ZONE)).headers;
  const set = { ttl: 60, data: ["192.0.2.9"] };
  const put = await server.api(`${ZONE}/records/a.file.test/A`, "PUT", set, etag);
  assert.deepEqual([put.status, put.body.serial], [200, 2]);
  const value = { pop: "fra", v4: "192.0.2.2" };
  await server.api("/api/v1/resources/endpoints/web/a", "PUT", { value });
  assert.equal((await server.api(`${ZONE}/records`)).headers.etag, '"3"');
});

test("a serial that has left its schedule does not decrease on a start without the table", async (t) => {
  const { site, server } = await start(t);
  const first = await servedSerial(server);
  site.configure(sections());
  await until("the row has passed it", async () => (await servedSerial(server)) > first + 1);
  const last = await servedSerial(server);
  await server.stop();
  rmSync(site.path(`state/${SAVED_TABLE_NAME}`), { force: true });
  const again = await startTestDaemon(site);
  assert.ok((await until("it is signed", () => servedSerial(again))) >= last);
});
