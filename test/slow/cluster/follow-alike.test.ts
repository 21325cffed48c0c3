// SPDX-License-Identifier: Apache-2.0
/** A follower behind a relay steers as its cluster does, passes changes on, and goes on without it. */
import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { credentials, loadPackageDefinition, Metadata } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { stringify } from "yaml";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, until, untilPasses, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";
import { updatedZone } from "../../support/zones/dynamic-zone.ts";

const [FRA, LHR] = ["192.0.2.1", "192.0.2.2"];
const [SHARED, LOCAL] = ["a-token-that-all-servers-know", "a-token-that-only-followers-know"];
const NETWORKS = Array.from({ length: 200 }, (_, i) => i);
const VOTERS = ["ns1", "ns2"];
const ALL = [...VOTERS, "relay", "edge"];

function configOf(agents: number): string {
  const at = (pop: string, v4: string, probeAddress: string) => ({ pop, v4, probeAddress });
  const zone = (rule: object) => ({ file: "zone", allowUpdate: [{ key: "k", ...rule }] });
  const networks = Object.fromEntries(
    ["agents", "browsers"].map((name, i) => {
      return [name, { prefixes: [`11.${i}.0.0/16`], location: "fra" }];
    }),
  );
  const config = {
    pops: { fra: { latitude: 50, longitude: 8 }, lhr: { latitude: 51.5, longitude: 0 } },
    probes: { monitor: { kind: "push", otherwise: "up" } },
    loads: {
      agent: { format: "agent", port: agents, path: "/", load: "n", intervalMs: 1000 },
      pushed: { format: "push", load: "n", intervalMs: 60_000 },
    },
    pools: {
      www: {
        probes: ["monitor"],
        load: "agent",
        endpoints: { f: at("fra", FRA, "127.0.0.11"), l: at("lhr", LHR, "127.0.0.12") },
      },
      spare: { load: "pushed", endpoints: { s: { pop: "fra", v4: "192.0.2.3" } } },
    },
    maps: { world: { default: "EU", networks } },
    policies: { www: { pool: "www", preset: "fastest", slowStartSecs: 0, ttlSecs: 2 } },
    keys: { k: { name: "k", algorithm: "hmac-sha256", secretFile: "k.key" } },
    zones: {
      "example.org": { ...zone({}), steer: { www: "www" } },
      "example.net": zone({ prefix: "127.0.0.9/32" }),
    },
  };
  return stringify(config, { aliasDuplicateObjects: false });
}

test("a follower steers like its cluster, forwards changes, and continues without it", async (t) => {
  const site = createSite(t, {});
  const draining = new Set<string>();
  let port = 0;
  for (const [address, rtt] of Object.entries({ "127.0.0.11": 120, "127.0.0.12": 20 })) {
    const ms = Object.fromEntries(NETWORKS.map((i) => [`11.0.${i}.0/24`, rtt]));
    const latencies = { at: Date.now(), ms };
    const agent = createServer((_, reply) => {
      const figures = { load: { n: 1 }, capacity: { n: 100 }, latencies };
      reply.end(JSON.stringify({ at: Date.now(), draining: draining.has(address), ...figures }));
    });
    await once(agent.listen(port || (await freePort()), address), "listening");
    ({ port } = agent.address() as AddressInfo);
    t.after(() => agent.close().closeAllConnections());
  }
  const apis = new Map<string, string>();
  for (const name of ALL) apis.set(name, `127.0.0.1:${await freePort()}`);
  const more = (name: string) => {
    const own = { all: SHARED, ...(!VOTERS.includes(name) && { local: LOCAL }) };
    const tokens = Object.entries(own).map(([id, token]) => {
      return [id, { role: "operate", sha256: hash("sha256", token) }];
    });
    const apiAccess = { loopbackRole: "operate", tokens: Object.fromEntries(tokens) };
    return [`apiAccess: ${JSON.stringify(apiAccess)}`];
  };
  const cluster = await createCluster(
    {
      folder: site.path("servers"),
      names: VOTERS,
      profile: "wan",
      api: (one) => apis.get(one)!,
      more,
    },
    ["relay", "edge"],
  );
  site.atEnd(cluster.endAll);
  makeSubscriber(cluster, "relay", { follow: ["ns2"], isRelay: true });
  makeSubscriber(cluster, "edge", { follow: ["ns2"], relays: ["relay"] });
  const secret = randomBytes(32);
  for (const name of ALL) site.write(`servers/${name}/k.key`, secret.toString("base64"));
  for (const name of ALL) cluster.start(name);
  await cluster.until("ns1", isWhole);
  await changeFiles(cluster, "ns1", 0, { "azimuth.yaml": configOf(port), zone: zoneText(1) });

  const dns = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
  const untilAnswer = async (names: readonly string[], subnet: string, address: string) => {
    for (const name of names) {
      const answer = () => ask(dns(name), "www.example.org.", "A", subnet).catch(() => []);
      await until(`${name} gives ${address}`, async () => String(await answer()) === address);
    }
  };
  const post = async (path: string, body: object, token = "") => {
    const authorization = token === "" ? {} : { authorization: `Bearer ${token}` };
    const headers = { "content-type": "application/json", ...authorization };
    const url = `http://${apis.get("edge")}/api/v1/${path}`;
    const reply = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
    return `${reply.status} ${await reply.text()}`;
  };
  /** On a busy machine a follower may be without its cluster for a moment. */
  const untilReply = (wanted: RegExp, ...request: Parameters<typeof post>) =>
    until(`the reply is ${wanted}`, async () => wanted.test(await post(...request)));

  await t.test("all servers steer by the latencies of agents", () =>
    untilAnswer(ALL, "11.0.0.0/24", LHR),
  );

  await t.test(
    "all servers steer by the latencies that browsers report to the follower",
    async () => {
      await untilAnswer(ALL, "11.1.0.0/24", FRA);
      const latencies = [
        { pop: "fra", ms: 120 },
        { pop: "lhr", ms: 20 },
      ];
      for (const i of NETWORKS)
        await untilReply(/^200/, `latencies?client=11.1.${i}.1`, { latencies });
      await untilAnswer(ALL, "11.1.0.0/24", LHR);
    },
  );

  await t.test("the cluster checks the token of a verdict or a challenge", async () => {
    const verdict = (state: string) => ({ verdicts: [{ subject: "www/l", state }] });
    const challenge = { fqdn: "_acme-challenge.example.org", value: "a".repeat(43) };
    await untilReply(/^200/, "acme/present", challenge, SHARED);
    assert.equal((await ask(dns("ns1"), `${challenge.fqdn}.`, "TXT")).length, 1);
    assert.match(await post("acme/cleanup", challenge), /^503.*only follows/s);
    await untilReply(/^503.*ns2, which does not know/s, "acme/cleanup", challenge, LOCAL);
    await untilReply(/^200/, "verdicts/monitor", verdict("down"), SHARED);
    await untilAnswer(ALL, "11.0.0.0/24", FRA);
    await untilReply(/^200/, "verdicts/monitor", verdict("none"), SHARED);
    await untilAnswer(ALL, "11.0.0.0/24", LHR);
  });

  await t.test("the cluster also checks the token of a request over gRPC", async () => {
    const proto = loadSync(join(import.meta.dirname, "../../../docs/reference/gen/azimuth.proto"));
    // biome-ignore lint/suspicious/noExplicitAny: made of the file at run time.
    const { Azimuth } = (loadPackageDefinition(proto) as any).azimuth.v1;
    const client = new Azimuth(apis.get("edge"), credentials.createInsecure());
    t.after(() => client.close());
    const metadataOf = (token: string): Metadata => {
      const metadata = new Metadata();
      metadata.set("authorization", `Bearer ${token}`);
      return metadata;
    };
    const present = (token: string) => {
      const challenge = { fqdn: "_acme-challenge.grpc.example.org", value: "b".repeat(43) };
      return new Promise<string>((resolve) =>
        client.presentChallenge(challenge, metadataOf(token), (error: Error, reply: object) =>
          resolve(error?.message ?? JSON.stringify(reply)),
        ),
      );
    };
    await until("it is taken", async () => /^\{.*grpc\.example/.test(await present(SHARED)));
    assert.equal((await ask(dns("ns1"), "_acme-challenge.grpc.example.org.", "TXT")).length, 1);
    await until("it is refused", async () => /ns2, which does not/.test(await present(LOCAL)));
    for (const [state, address] of [
      ["down", FRA],
      ["none", LHR],
    ]) {
      const verdicts = { probe: "monitor", verdicts: [{ subject: "www/l", state }] };
      await untilPasses("the verdict is taken", () =>
        promisify(client.sendVerdicts.bind(client))(verdicts, metadataOf(SHARED)),
      );
      await untilAnswer(ALL, "11.0.0.0/24", address);
    }
  });

  await t.test(
    "the cluster checks the signature and the source address of a forwarded UPDATE",
    async () => {
      const key = { name: nameFromText("k.")!, algorithm: "hmac-sha256", secret } as const;
      const record = "new 60 A 192.0.2.9";
      const open = updatedZone(dns("edge"), "example.org.", key);
      await until("it is made", async () => (await open.update(record)) === Rcode.NOERROR);
      await updatedZone(dns("ns1"), "example.org.", key).serves("new", ["192.0.2.9"]);
      const client = { ...dns("edge"), from: "127.0.0.9" };
      const narrow = updatedZone(client, "example.net.", key);
      await until("it is refused", async () => (await narrow.update(record)) === Rcode.REFUSED);
      const direct = updatedZone({ ...client, ...dns("ns1") }, "example.net.", key);
      assert.equal(await direct.update(record), Rcode.NOERROR);
    },
  );

  await t.test(
    "all servers forget a result, whether a follower or a voter gets the command",
    async () => {
      const order = { region: "net/browsers", pop: "lhr" };
      await untilAnswer(ALL, "11.1.0.0/24", LHR);
      assert.match(await post("learning/relearn", order), /^503.*only follows/s);
      await untilReply(/^200/, "learning/relearn", order, SHARED);
      await untilAnswer(ALL, "11.1.0.0/24", FRA);

      const words = ["relearn", "--region", order.region, "-c", cluster.config("ns2")];
      const { out, err } = await runVerb(site, ...words);
      assert.match(out + err, /^Forgot 1 result.*net\/browsers +fra +120 ms +browsers/s);
      await untilAnswer(ALL, "11.0.0.0/24", LHR);
    },
  );

  await t.test("the voter names the relay in its audit log and transitions", async () => {
    const read = async (path: string) =>
      (await fetch(`http://${apis.get("ns2")}/api/v1/${path}`)).json();
    const listReasons = async (subject: string): Promise<string[]> =>
      (await read("transitions?limit=1000")).flatMap((one) =>
        one.kind === "endpoint" && one.subject === subject ? one.reason : [],
      );

    let load = 1;
    for (const [draining, reason] of [
      [true, "by its agent via follower relay"],
      [false, "its agent ended the drain via follower relay"],
    ] as const) {
      await until(reason, async () => {
        await post(`load?endpoint=spare/s&load=${load++}&draining=${draining}`, {});
        return (await listReasons("spare/s")).includes(reason);
      });
    }
    assert.match((await listReasons("www/l")).join("\n"), /down by token all via follower relay/);

    const entries = await read("audit?limit=1000&result=done&find=relay");
    const passed = entries.filter(({ follower }) => follower === "relay");
    assert.deepEqual(
      [...new Set(passed.map(({ who, operation }) => `${operation} ${who}`))],
      [
        "presentChallenge token all",
        "sendVerdicts token all",
        "update key k",
        "relearn token all",
        "reportLoad ",
      ],
    );
    const loads = passed.filter(({ operation }) => operation === "reportLoad");
    assert.deepEqual(
      loads.map(({ parameters }) => parameters.draining),
      ["true", "false"],
    );
  });

  await t.test("all servers report the same signals", () =>
    cluster
      .until("ns1", ({ members, subscribers = [] }) => {
        const all = [...members, ...subscribers].map(({ report }) => report?.digest?.signals);
        return all.length === ALL.length && all.every((one) => one && one === all[0]);
      })
      .then(() => {}),
  );

  await t.test("without a majority the follower still sees the drain of an agent", async () => {
    await cluster.end("ns1");
    await cluster.until("ns2", ({ trouble }) => trouble !== "");
    draining.add("127.0.0.12");
    await untilAnswer(["ns2", "relay", "edge"], "11.0.0.0/24", FRA);
  });
});
