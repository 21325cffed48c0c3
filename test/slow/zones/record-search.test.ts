// SPDX-License-Identifier: Apache-2.0
/** What editors of records use: the sorted search, the version of a zone, and conditions on single sets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runWhileConnected } from "../../../src/features/zones/records/search-routes.ts";
import { createSite, runAzimuth, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";

const KEY = `${"a".repeat(250)}0123456789`;
const LINES = [
  "@ MX 10 Mail",
  "mail A 192.0.2.25",
  "mail AAAA 2001:db8::25",
  "shop CNAME cdn.example.net.",
  "flat ALIAS mail",
  "sub NS ns.example.net.",
  "_sip._tcp SRV 1 2 5060 sip._sip._tcp",
  "a\\.b CAA 0 issue ca.test",
  'xn--bcher-kva TXT "Gr\\195\\188n"',
  `key TXT "${KEY.slice(0, 255)}" "${KEY.slice(255)}"`,
];

test("a search ends when its client has gone", () => {
  let steps = 0;
  const endless = (function* () {
    for (; steps < 100; steps += 1) yield;
  })();
  assert.equal([...runWhileConnected(endless, { isGone: () => steps === 3 })].length, 4);
});

test("the API offers record search and conditional changes for editors", async (t) => {
  const site = createSite(t, {
    node: { resolvers: ["127.0.0.1:9"] },
    pops: { fra: { latitude: 50.11, longitude: 8.68 } },
    pools: { web: { endpoints: { one: { pop: "fra", v4: "192.0.2.80", v6: "2001:DB8:0::80" } } } },
    maps: { world: { default: "EU" } },
    policies: { nearest: { pools: ["web"] } },
    signing: { hashed: { denial: "nsec3" } },
    zones: {
      "example.org": { file: "org", steer: { www: "nearest" } },
      "large.test": { file: "large" },
      "signed.test": { file: "small", dnssec: "hashed", steer: { www: "nearest" } },
    },
  });
  site.write("org", zoneText(7, ...LINES));
  site.write("large", zoneText(1, "$GENERATE 1-1500 $ A 192.0.2.9", "$GENERATE 1-1500 $ TXT t$"));
  site.write("small", zoneText(1));
  const server = await startTestDaemon(site);
  const get = async (path: string) => (await server.api(`/api/v1/zones/${path}`)).body;
  const titles = (rows) =>
    rows.map(({ name, type }) => `${name.replace(/\.?\w+\.\w+\.$/, "") || "@"} ${type}`);
  const found = async (query: Record<string, string>, zone = "example.org") =>
    titles(await get(`${zone}/search?${new URLSearchParams(query)}`));
  const post = (...changes: object[]) =>
    server.api("/api/v1/zones/example.org/records", "POST", { changes });
  const row = (name: string, type: string, ...data: string[]) => {
    return { name: `${name}.example.org`, type, ttl: 60, data };
  };

  await t.test("pages are sorted and complete, also while the zone changes", async () => {
    const seen: string[] = [];
    for (let path = "/api/v1/zones/large.test/search?limit=333"; path !== ""; ) {
      const [page] = await Promise.all([
        server.api(path),
        server.api(`/api/v1/zones/large.test/records/0.large.test/TXT`, "PUT", { data: [path] }),
      ]);
      seen.push(...titles(page.body).filter((one) => one !== "0 TXT"));
      path = /^<(.*)>/.exec(page.headers.link?.toString() ?? "")?.[1] ?? "";
    }
    const hosts = Array.from({ length: 1500 }, (_, i) => [`${i + 1} A`, `${i + 1} TXT`]).flat();
    assert.deepEqual(seen, ["@ SOA", "@ NS", ...hosts, "ns1 A"]);
    for (const query of ["cursor=x", "cursor=1+a.example.org.", "name=a.example.org", "limit=1001"])
      assert.equal((await get(`large.test/search?${query}`)).status, 400, query);
  });

  await t.test("names, data and policies are searched", async () => {
    const cases = {
      MAIL: ["@ MX", "flat ALIAS", "mail A", "mail AAAA"],
      "10 mail.example.org.": ["@ MX"],
      "0.2.25": ["mail A"],
      "192.0.2.80": ["www A"],
      "db8::80": ["www AAAA"],
      "db8::25": ["mail AAAA"],
      "2001:0DB8:0:0:0:0:0:25": ["mail AAAA"],
      "2001:db8::0080": ["www AAAA"],
      "example.net": ["shop CNAME", "sub NS"],
      "5060 sip._sip._tcp.ex": ["_sip._tcp SRV"],
      "a\\.b": ["a\\.b CAA"],
      "ca.test": ["a\\.b CAA"],
      Bücher: ["xn--bcher-kva TXT"],
      '"grün"': ["xn--bcher-kva TXT"],
      a0123456789: ["key TXT"],
      "www.example.org": ["www A", "www AAAA"],
      near: ["www A", "www AAAA"],
      "@": ["@ SOA", "@ NS", "@ MX"],
      nothing: [],
    };
    for (const [find, sets] of Object.entries(cases))
      assert.deepEqual(await found({ find }), sets, find);
    assert.deepEqual(await found({ find: "example", type: "A" }), []);
    assert.deepEqual(await found({ type: "AAAA" }), ["mail AAAA", "www AAAA"]);
    assert.deepEqual(await get("example.org/search?name=WWW.example.org&type=A"), [
      { name: "www.example.org.", type: "A", ttl: 0, data: [], policy: "nearest" },
    ]);
    const words = ["record", "list", "example.org", "--find", "db8"];
    const command = runAzimuth(site, words);
    await command.ended;
    assert.equal(command.stdout(), "mail.example.org. 300 IN AAAA 2001:db8::25\n");
    assert.match(command.stderr(), /www\.example\.org\. AAAA matches too, and is steered/);
  });

  await t.test("DNSSEC records are listed only on request", async () => {
    await until("it is signed", async () => (await get("signed.test/version")).signed);
    assert.deepEqual(await found({}, "signed.test"), [
      "@ SOA",
      "@ NS",
      "ns1 A",
      "www A",
      "www AAAA",
    ]);
    const all = await get("signed.test/search?dnssec=true");
    const made = new Set(all.filter(({ bySigning }) => bySigning).map(({ type }) => type));
    for (const type of ["DNSKEY", "RRSIG", "NSEC3", "NSEC3PARAM"]) assert.ok(made.has(type), type);
    assert.equal((await found({ type: "NSEC3" }, "signed.test")).length, 3);
    assert.equal((await get("signed.test/version")).readOnly, undefined);
  });

  await t.test(
    "ifTag covers one RRset: one of two writers fails, and changes to other RRsets do not matter",
    async () => {
      const [{ tag }] = await get("example.org/search?name=mail.example.org&type=A");
      const { digest } = await get("example.org/version");
      assert.equal((await post({ ...row("new", "TXT", "a"), ifTag: "" })).status, 200);
      assert.notEqual((await get("example.org/version")).digest, digest);
      const both = await Promise.all(
        [1, 2].map((i) =>
          post(row(`by${i}`, "TXT", "a"), { ...row("mail", "A", `192.0.2.${i}`), ifTag: tag }),
        ),
      );
      const won = both.findIndex(({ status }) => status === 200);
      const lost = both[1 - won]!;
      assert.deepEqual([lost.status, lost.body.errors[0].field], [412, "changes.1.ifTag"]);
      assert.deepEqual(await ask(server.v4, "mail.example.org"), [`192.0.2.${won + 1}`]);
      assert.deepEqual(await ask(server.v4, `by${2 - won}.example.org`, "TXT"), []);
      const [now] = await get("example.org/search?name=mail.example.org&type=A");
      assert.equal(both[won]!.body.tags[1], now.tag);
      assert.equal((await post({ ...row("new", "TXT", "b"), ifTag: "" })).status, 412);
    },
  );

  await t.test("a refusal names its field", async () => {
    const cases = [
      [row("shop", "TXT", "a"), "name", /beside a CNAME/],
      [row("www", "A", "192.0.2.1"), "name", /answered by a policy/],
      [row("x", "NSEC", "y.example.org. A"), "type", /cannot be changed/],
      [row("mail", "ALIAS", "shop.example.org"), "data", /ALIAS/],
      [row("a.sub", "TXT", "a"), "name", /is delegated/],
    ] as const;
    for (const [change, field, reason] of cases) {
      const { status, body } = await post(row("gone", "TXT"), change);
      assert.deepEqual([status, body.errors?.[0].field], [422, `changes.1.${field}`], body.detail);
      assert.match(body.errors[0].detail, reason);
    }
  });
});
