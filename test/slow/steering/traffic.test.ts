// SPDX-License-Identifier: Apache-2.0
/** Known queries to a whole server: its counters, its history over a restart, and its busiest names. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { loadNative } from "../../../src/runtime/dataplane/native.ts";
import { countryMmdb, createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { askUdp, frame, openStream } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";

const PLANES = [
  { plane: { kernel: "ts", pump: "dgram" }, skip: skipUnlessLong },
  { plane: { kernel: "native", pump: "native" }, skip: loadNative().reason ?? false },
];

const sections = (node: object) => ({
  node,
  pops: { fra: { latitude: 50, longitude: 8 } },
  pools: { web: { endpoints: { fra1: { pop: "fra", v4: "192.0.2.1" } } } },
  maps: { world: { country: "country.mmdb", default: "EU" } },
  policies: { www: { pools: ["web"] } },
  zones: { "example.org": { file: "org", steer: { www: "www" } } },
});

/** A thread takes one sample in 2 ms, and a name is listed only with several. A fast client would get too few. */
const nextSample = () => pause(4);

const names = (rows) => rows.map(({ name }) => name);

for (const { plane, skip } of PLANES) {
  test(`queries appear in the counters, the history and the busiest names (kernel ${plane.kernel})`, {
    skip,
  }, async (t) => {
    const site = createSite(t, sections(plane));
    site.write("org", zoneText(1, "mail A 192.0.2.2"));
    site.write("country.mmdb", countryMmdb({ "44.0.0.0/16": "DE" }));
    let server = await startTestDaemon(site);
    const get = async (path: string) => (await server.api(`/api/v1/${path}`)).body;
    await until("the history has begun", async () => (await get("traffic")).timesSecs.length > 0);
    await get("busiest");
    for (let i = 0; i < 30; i += 1) {
      await askUdp(server.v4, { name: "WWW.example.org.", type: "A" });
      await nextSample();
    }
    const stream = await openStream(server.v6);
    for (let i = 0; i < 30; i += 1) {
      stream.socket.write(frame({ name: "x.example.org.", type: "CAA" }));
      await stream.got(i + 1);
      await nextSample();
    }
    stream.socket.destroy();
    await askUdp(server.v4, { name: "www.example.org.", type: "TYPE258" });

    const metrics = await server.metrics();
    const ofType = (type: string) => metrics.get(`azimuth_queries_by_type_total{type="${type}"}`);
    assert.deepEqual(["A", "CAA", "other", "MX"].map(ofType), [30, 30, 1, 0]);

    const busiest = await until("all queries are in the estimate", async () => {
      const one = await get("busiest");
      return one.queriesPerSecond * (one.windowSecs + 0.5) > 60 && one.names.length === 2 && one;
    });
    assert.deepEqual(names(busiest.zones), ["example.org."]);
    assert.deepEqual(names(busiest.names).sort(), ["www.example.org.", "x.example.org."]);
    assert.deepEqual(names(busiest.networks).sort(), ["127.0.0.0/24", "::/48"]);

    const changes = async () =>
      (await server.metrics()).get(
        'azimuth_endpoint_changes_total{endpoint="web/fra1",pool="web",pop="fra"}',
      );
    const before = await changes();
    await server.api("/api/v1/forced/down?subject=fra&force=true", "POST");
    await until("the change is counted", async () => (await changes()) === before + 1);

    const lastAt = Date.now();
    await until(
      "their step has ended",
      async () => Date.parse((await get("history")).at(-1)?.at) > lastAt,
    );
    await server.stop();
    server = await startTestDaemon(site);
    const { pops, codes, types } = await get("traffic?span=week");
    assert.deepEqual(
      [pops, codes, types].map((rows) => names(rows).sort()),
      [["fra"], ["NOERROR", "NXDOMAIN"], ["A", "CAA", "other"]],
    );
  });
}
