// SPDX-License-Identifier: Apache-2.0
/** Knot and BIND follow a produced catalog, and a cluster serves it with one serial. NSD 4.6 cannot. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { soaSerial } from "../../../src/dns/zone/serial.ts";
import { changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, httpRequest, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { askUdp } from "../../support/daemon-client.ts";
import { longTest, skipUnlessLong } from "../../support/long.ts";
import { axfr } from "../../support/migration/imported.ts";
import { blockOf } from "../../support/page.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { DAEMONS, missing } from "../../support/peers/primaries.ts";
import { freePort } from "../../support/ports.ts";

const noDig = findDaemon("dig") === null && "no dig here";
const newZone = (zone: string) => ({ zone, nameservers: ["ns.invalid"] });

/** The serial of a zone; null if the server refuses queries for it. */
async function serialAt(port: number, name: string): Promise<number | null> {
  const { message } = await askUdp({ host: "127.0.0.1", port }, { name, type: "SOA" });
  return message.rcode === Rcode.REFUSED ? null : soaSerial(message.answers[0]!.rdata);
}

const consumers = {
  knot: (folder: string, port: number, ours: number) => `server:
  listen: 127.0.0.1@${port}
  rundir: ${folder}
database:
  storage: ${folder}
log:
  - target: stderr
    any: info
${blockOf("docs/transfers.md", "knot")
  .replace("address: 192.0.2.1", `address: 127.0.0.1@${ours}`)
  .replace("address: 192.0.2.1", "address: 127.0.0.1")
  .replace("  - id: member\n", `$&    storage: ${folder}\n`)}`,
  bind: (folder: string, port: number, ours: number) => `options {
  directory "${folder}"; pid-file "${folder}/named.pid"; session-keyfile "${folder}/session.key";
  listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; };
  recursion no; dnssec-validation no; notify no;
  catalog-zones {
    zone catalog.example default-primaries { 127.0.0.1 port ${ours}; } min-update-interval 1;
  };
};
controls { };
zone catalog.example { type secondary; primaries { 127.0.0.1 port ${ours}; }; };
`,
};

for (const kind of ["knot", "bind"] as const) {
  test(`${kind} serves a zone that is made by API, and drops a deleted one`, {
    skip: missing(kind) || (kind === "bind" && skipUnlessLong),
  }, async (t) => {
    const port = await freePort();
    const site = createSite(t, {
      remotes: { peer: { addresses: [`127.0.0.1:${port}`] } },
      zoneDefaults: { notify: ["peer"], allowTransfer: ["peer"] },
      catalogs: { "catalog.example": { exceptZones: ["**.internal"] } },
      zones: {
        "example.org": { file: "zone", catalogGroups: ["signed"] },
        "own.internal": { file: "zone" },
      },
    });
    site.write("zone", zoneText(7));
    const { v4, api } = await startTestDaemon(site);
    await until("the catalog is served", () => serialAt(v4.port, "catalog.example."));
    site.write("peer/conf", consumers[kind](site.path("peer"), port, v4.port));
    const { name, flags } = DAEMONS[kind];
    const child = spawn(findDaemon(name)!, [...flags, site.path("peer/conf")]);
    site.atEnd(() => stopDaemon(child));
    let log = "";
    child.stderr.on("data", (chunk) => {
      log += chunk;
    });
    await until("it has the zone of the file", () => serialAt(port, "example.org."));

    assert.equal((await api("/api/v1/zones", "POST", newZone("new.example"))).status, 201);
    await until("it has the new zone", () => serialAt(port, "new.example."));
    assert.equal((await api("/api/v1/zones/new.example", "DELETE")).status, 200);
    await until("it has dropped it", async () => (await serialAt(port, "new.example.")) === null);
    assert.equal(await serialAt(port, "example.org."), 7);
    assert.equal(await serialAt(port, "own.internal."), null);
    if (kind === "knot") assert.match(log, /catalog\.example\.\] IXFR, incoming, .* finished/);
  });
}

longTest(
  "a cluster serves one catalog serial, which a rollback also raises",
  {
    skip: noDig,
  },
  async (t) => {
    const names = ["a", "b", "c"];
    const folder = mkdtempSync(join(tmpdir(), "azimuth-catalog-"));
    const cluster = await createCluster({ folder, names });
    t.after(cluster.endAll);
    for (const name of names) cluster.start(name);
    await cluster.until("a", isWhole);
    const revision = (base: number, ...zones: string[]) =>
      changeFiles(cluster, "a", base, {
        "azimuth.yaml": `catalogs: { catalog.example: { allowTransfer: [127.0.0.1] } }
zones: { ${zones.map((zone) => `${zone}: { file: zone }`)} }\n`,
        zone: zoneText(1),
      });
    const api = (name: string, method: string, path: string, body?: object) =>
      httpRequest(
        `http://x${path}`,
        method,
        join(cluster.folder(name), "state/control.sock"),
        body,
      );
    let last = 0;
    const allList = async (at: readonly string[], ...zones: string[]): Promise<void> => {
      const serial = await until(`${at} list ${zones}`, () => {
        const [first, ...others] = at.map((name) => axfr(cluster.port(name), "catalog.example"));
        for (const one of others) assert.deepEqual(one, first);
        const members = first!.flatMap((line) => / ptr (\S+)\.$/.exec(line)?.[1] ?? []);
        assert.deepEqual(members.sort(), zones);
        return serialAt(cluster.port(at[0]!), "catalog.example.");
      });
      assert.ok(serial > last, `${serial} after ${last}`);
      last = serial;
    };

    await revision(0, "one");
    await allList(names, "one");
    await revision(1, "one", "two");
    await allList(names, "one", "two");
    await revision(2, "one");
    await allList(names, "one");
    await until("it is made", async () => {
      return [201, 409].includes((await api("b", "POST", "/api/v1/zones", newZone("api"))).status);
    });
    await allList(names, "api", "one");
    await cluster.end("c");
    await until("it is deleted", async () => {
      return [200, 404].includes((await api("a", "DELETE", "/api/v1/zones/api")).status);
    });
    await until(
      "it is not listed",
      () => !/ptr api/.test(String(axfr(cluster.port("a"), "catalog.example"))),
    );
    cluster.start("c");
    await allList(names, "one");
  },
);
