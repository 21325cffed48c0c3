// SPDX-License-Identifier: Apache-2.0
/**
 * Four servers, of which two speak for Europe and two for North America, in network namespaces: a POP that
 * the Europeans cannot reach is left out for the clients of Europe, and a server that fails its control
 * targets does not count.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import type { EndpointStatus } from "../../../src/state/documents/documents.ts";
import { skipTls } from "../../support/certificates.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, until, untilPasses, zoneText } from "../../support/daemon.ts";
import { netnsReason } from "../../support/netns.ts";
import { createStar, type Star } from "../../support/netns-star.ts";
import { runVerb } from "../../support/verbs.ts";

const SPEAKS_FOR: Readonly<Record<string, string>> = { ns1: "EU", ns2: "EU", ns3: "NA", ns4: "NA" };
const NAMES = Object.keys(SPEAKS_FOR);
const EUROPE = "192.0.2.0/24";
const AMERICA = "198.51.100.0/24";
const PORT = 7000;

/** Another machine that accepts connections, beside a server. */
function openMachine(t: TestContext, star: Star, beside: string): string {
  const program = `require("net").createServer((one) => one.destroy()).listen(${PORT})`;
  const [command = "", ...args] = star.inside(beside, [process.execPath, "-e", program]);
  const child = spawn(command, args, { stdio: "inherit" });
  t.after(() => child.kill());
  return star.addAddress(beside);
}

/** A client that lives beside the servers: asks one of them for a client of this network. */
function openClient(t: TestContext, star: Star) {
  const module = new URL("../../support/daemon-client.ts", import.meta.url);
  const program = `
    const { ask } = await import(${JSON.stringify(module)});
    for await (const line of (await import("node:readline")).createInterface(process.stdin)) {
      const [host, port, subnet] = line.split(" ");
      console.log((await ask({ host, port: Number(port) }, "www.example.org.", "A", subnet)).join());
    }`;
  const node = [process.execPath, "--input-type=module", "-e", program];
  const [command = "", ...args] = star.inside("ns1", node);
  const child = spawn(command, args, { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (name: string, port: number, subnet: string): Promise<string> => {
    child.stdin.write(`${star.host(name)} ${port} ${subnet}\n`);
    return (await lines.next()).value;
  };
}

test("a POP that the servers of one region cannot reach is excluded for that region only", {
  skip: skipTls || netnsReason(),
}, async (t) => {
  const star = createStar(t, NAMES);
  const [near, far] = ["ns3", "ns4"].map((name) => openMachine(t, star, name));
  const beacon = star.addAddress("ns4");
  const ask = openClient(t, star);
  const folder = mkdtempSync(join(tmpdir(), "azimuth-regions-"));
  const more = (name: string) => [
    `  speaksFor: [${SPEAKS_FOR[name]}]`,
    `controls: ["${beacon}:${PORT}"]`,
  ];
  const cluster = await createCluster({
    folder,
    names: NAMES,
    profile: "wan",
    more,
    ...star,
  });
  t.after(() => cluster.endAll());
  const site = createSite(t, {
    // The clients of both regions are nearer to the first one.
    pops: { bos: { latitude: 42, longitude: -71 }, syd: { latitude: -34, longitude: 151 } },
    probes: { port: { kind: "tcp", port: PORT, intervalMs: 1000, retries: 0 } },
    pools: {
      web: {
        probes: ["port"],
        endpoints: { bos1: { pop: "bos", v4: near }, syd1: { pop: "syd", v4: far } },
      },
    },
    maps: {
      world: {
        default: "AS",
        networks: {
          europe: { prefixes: [EUROPE], location: "EU/DE" },
          america: { prefixes: [AMERICA], location: "NA/US" },
        },
      },
    },
    policies: { www: { map: "world", pool: "web", slowStartSecs: 0 } },
    zones: { "example.org": { file: "zone", steer: { www: "www" } } },
  });
  site.write("zone", zoneText(1, "a A 192.0.2.1"));
  const verb = (name: string, ...words: readonly string[]) =>
    runVerb(site, ...words, "-c", cluster.config(name));
  for (const name of NAMES) cluster.start(name);
  await cluster.until("ns1", isWhole);
  const applied = await verb("ns2", "apply", "azimuth.yaml", "--yes");
  assert.equal(applied.code, 0, applied.err);

  /** Every server sends clients of the two regions there, whichever region it speaks for. */
  const untilServed = async (europe: string, america: string): Promise<void> => {
    for (const name of NAMES) {
      await until(`${name} sends Europe to ${europe} and America to ${america}`, async () => {
        const port = cluster.port(name);
        return (
          (await ask(name, port, EUROPE)) === europe && (await ask(name, port, AMERICA)) === america
        );
      });
    }
  };
  await untilServed(near!, near!);
  for (const name of ["ns1", "ns2"]) star.block(name, near!);
  await untilServed(far!, near!);
  // The verdict stays while one of the two is not heard, but only those that are heard are named.
  await untilPasses("both are named in the document", async () => {
    const listed = JSON.parse((await verb("ns4", "endpoints", "--json")).out) as EndpointStatus[];
    const bos1 = listed.find(({ endpoint }) => endpoint === "web/bos1")!;
    assert.deepEqual(
      [bos1.status, bos1.downFor],
      ["degraded", [{ region: "EU", servers: ["ns1", "ns2"] }]],
    );
  });
  await until("both are named in the table", async () =>
    /web\/bos1 +degraded \(down for EU \(seen by ns1, ns2\)\)/.test(
      (await verb("ns4", "endpoints")).out,
    ),
  );
  assert.match((await verb("ns4", "transitions")).out, /web\/bos1 +up +down for EU/);
  const explain = ["explain", "www.example.org", "--subnet", EUROPE];
  // The reasons come from the control thread's copy of the health, which follows the answers.
  await untilPasses("ns3 explains it", async () =>
    assert.match((await verb("ns3", ...explain)).out, /bos .* down for this region/),
  );

  // They cannot reach their control target either: so it is their own network, and they do not count.
  const untilSays = (name: string, isCut: boolean): Promise<unknown> =>
    until(`the status of ${name} says whether it judges: ${!isCut}`, async () => {
      const { out } = await verb(name, "status");
      return out.includes("results over IPv4 are ignored: 1 of 1 control targets fail") === isCut;
    });
  const europeans = ["ns1", "ns2"];
  for (const name of europeans) star.block(name, beacon);
  for (const name of europeans) await untilSays(name, true);
  await untilServed(near!, near!);
  for (const name of europeans) star.unblock(name, beacon);
  for (const name of europeans) await untilSays(name, false);
  await untilServed(far!, near!);
  for (const name of europeans) star.unblock(name, near!);
  await untilServed(near!, near!);
});
