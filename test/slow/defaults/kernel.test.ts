// SPDX-License-Identifier: Apache-2.0
/** With default settings the server amplifies nothing, and shows strangers nothing private. PROXY headers give the clients their addresses. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { test } from "node:test";
import { composeMessage, composeQuery } from "../../../src/dns/protocol/compose.ts";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { memberId } from "../../../src/state/store/catalog-rows.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { exchange, parse, rdataOf } from "../../support/daemon-client.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const [STRANGER, SECONDARY, RESOLVER] = ["198.51.100.1", "198.51.100.2", "198.51.100.3"];

function withHeader(client, query) {
  const head = Buffer.from("0d0a0d0a000d0a515549540a2112000c", "hex");
  const addresses = [...client.split(".").map(Number), 127, 0, 0, 1, 4, 0, 0, 53];
  return Buffer.concat([head, Buffer.from(addresses), composeQuery(query)]);
}

async function startUpstream(t) {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.after(() => socket.close());
  socket.on("message", (octets, { port, address }) => {
    const query = parse(octets);
    const record = { owner: query.questions[0].name, type: 65_400, class: 1, ttl: 300 };
    const answers = [{ ...record, rdata: new Uint8Array(400) }];
    socket.send(composeMessage({ ...query, qr: true, answers }), port, address);
  });
  await once(socket, "listening");
  return `127.0.0.1:${socket.address().port}`;
}

test("a server with default settings", async (t) => {
  const proxy = { host: "127.0.0.1", port: await freePort() };
  const upstream = await startUpstream(t);
  const sections = (late = {}, node = {}, includePrivate?: boolean) => ({
    node: {
      watch: false,
      proxy: { listen: [`127.0.0.1:${proxy.port}`], allow: ["127.0.0.1/32"] },
      privateSubnetsFrom: [`${RESOLVER}/32`],
      ...node,
    },
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU", networks: { office: { prefixes: ["10.20.0.0/16"] } } } },
    pools: {
      in: { endpoints: { a: { pop: "fra", v4: "10.9.9.9" } } },
      out: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" } } },
    },
    policies: { www: { match: { "net/office": ["in"], default: ["out"] } } },
    zoneDefaults: { allowTransfer: [SECONDARY] },
    catalogs: { "catalog.test": { zones: ["**", "named.test"], includePrivate } },
    zones: {
      "out.test": { file: "zone", steer: { www: "www" } },
      "in.test": { file: "zone", allowQuery: [] },
      "named.test": { file: "zone", allowQuery: [] },
      "late.test": { file: "zone", ...late },
      "far.test": { forward: [upstream], allowForward: ["any"] },
    },
  });
  const site = createSite(t, sections());
  site.write("zone", zoneText(1, `big TXT "${"x".repeat(250)}"`));
  const server = await startTestDaemon(site);
  const ask = async (client, name, type, more = {}) => {
    const query = withHeader(client, { name, type, ...more });
    return parse((await until("a reply", () => exchange(proxy, query, 2000))).octets);
  };
  await until(
    "the catalog is served",
    async () => (await ask(SECONDARY, "catalog.test", "SOA")).aa,
  );

  await t.test("truncates a flood of large answers, also forwarded ones", async () => {
    // The clock refills the buckets, so batches are sent until one outruns it.
    for (const [client, nameOf] of [
      ["11.0.1.1", () => "big.out.test"],
      ["11.0.2.1", () => "cached.far.test"],
      ["11.0.3.1", (i) => `n${i}.far.test`],
    ]) {
      let count = 0;
      for (let isTruncated = false; !isTruncated; ) {
        assert.ok(count < 20_000, `no answer for ${nameOf(0)} is truncated`);
        const batch = Array.from({ length: 50 }, () => ask(client, nameOf(count++), "TXT"));
        isTruncated = (await Promise.all(batch)).some(({ tc }) => tc);
      }
      assert.ok(count > 200, `${nameOf(0)} is truncated after ${count}`);
    }
  });

  await t.test("believes a private subnet only from a private or listed resolver", async () => {
    for (const [client, address] of [
      [STRANGER, "192.0.2.1"],
      [RESOLVER, "10.9.9.9"],
      ["10.0.0.53", "10.9.9.9"],
    ]) {
      const { answers } = await ask(client, "www.out.test", "A", { ecs: "10.20.1.0/24" });
      assert.deepEqual(rdataOf(answers), [address]);
      const { body } = await server.api(
        `/api/v1/explain?name=www.out.test&client=${client}&subnet=10.20.1.0/24`,
      );
      assert.ok(body.replyText.includes(address), body.replyText);
    }
  });

  await t.test(
    "answers the SOA of a private zone to its secondaries, and nothing else",
    async () => {
      assert.equal((await ask(SECONDARY, "in.test", "SOA")).answers.length, 1);
      for (const question of [
        [SECONDARY, "in.test", "NS"],
        [SECONDARY, "ns1.in.test", "SOA"],
        [STRANGER, "in.test", "SOA"],
      ])
        assert.equal((await ask(...question)).rcode, Rcode.REFUSED, String(question));
    },
  );

  await t.test(
    "shows a catalog only to its secondaries, and a private member only by name",
    async () => {
      const askMember = (client, zone) =>
        ask(client, `${memberId(zone)}.zones.catalog.test`, "PTR");
      const listed = [];
      for (const zone of ["out.test.", "in.test.", "named.test."])
        listed.push(...rdataOf((await askMember(SECONDARY, zone)).answers));
      assert.deepEqual(listed, ["out.test.", "named.test."]);
      assert.equal((await askMember(STRANGER, "out.test.")).rcode, Rcode.REFUSED);
    },
  );

  await t.test("a catalog that covers a private zone needs a choice", async () => {
    const run = async (line: string, expected: number) => {
      const { code, out, err } = await runVerb(site, ...line.split(" "));
      assert.equal(code, expected, `${line}: ${out}${err}`);
      return out + err;
    };
    const isListed = async (zone: string) =>
      (await ask(SECONDARY, `${memberId(zone)}.zones.catalog.test`, "PTR")).answers.length > 0;
    const makePrivate = () =>
      server.api("/api/v1/zones/made.test/settings", "POST", { settings: { allowQuery: [] } });

    await run("zone add made.test --file zone", 0);
    await until("it is listed", () => isListed("made.test."));

    for (const verb of ["check", "reload"])
      assert.match(await run(verb, 1), /CONFIG_CATALOG_PRIVATE.*private zones \(in\.test\.\)/s);
    assert.match((await makePrivate()).text, /must first get `includePrivate`/);

    site.configure(sections({}, {}, false));
    await run("reload", 0);
    assert.match((await makePrivate()).text, /leaves its catalog, so secondaries drop it/);
    await until("it is dropped", async () => !(await isListed("made.test.")));

    site.configure(sections());
    assert.match(await run("check", 1), /private zones \(in\.test\., made\.test\.\)/);
    site.configure(sections({}, {}, true));
    await run("reload", 0);
    await until(
      "both are listed",
      async () => (await isListed("in.test.")) && isListed("made.test."),
    );
  });

  await t.test(
    "refuses from the first query if a zone was made private during a stop",
    async () => {
      assert.equal((await ask(STRANGER, "ns1.late.test", "A")).answers.length, 1);
      await server.stop();
      const port = await freePort();
      site.configure(sections({ allowQuery: [] }, { listen: [`127.0.0.1:${port}`, "[::1]:0"] }));

      const started = startTestDaemon(site);
      const query = composeQuery({ name: "ns1.late.test", type: "A" });
      const first = await until("a reply", () => exchange({ ...proxy, port }, query, 10));
      await started;
      assert.equal(parse(first.octets).rcode, Rcode.REFUSED);
    },
  );
});
