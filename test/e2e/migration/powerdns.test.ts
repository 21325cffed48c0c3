// SPDX-License-Identifier: Apache-2.0
/** The PowerDNS API of a whole server. test/slow/migration has the real clients. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { type TestContext, test } from "node:test";
import {
  countryMmdb,
  createSite,
  startTestDaemon,
  type TestDaemon,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import {
  type Ask,
  clientOf,
  dynamicContent,
  KEY,
  poolOf,
  remove,
  replace,
  rrsetsOf,
  type SentRRset,
} from "../../support/migration/powerdns-client.ts";
import { refusedHere, requests, sendAll } from "../../support/migration/powerdns-requests.ts";
import { clientScenes } from "../../support/migration/powerdns-scenes.ts";

const ZONE = "/zones/example.org.";
const ACME = [{ zones: ["example.org"], names: ["_acme-challenge.**"], types: ["TXT"] }];

interface World {
  readonly server: TestDaemon;
  readonly url: string;
  readonly pdns: Ask;
  /** Fails unless the PATCH of example.org has this status; gives its error. */
  patch(status: number, ...rrsets: readonly object[]): Promise<string>;
}

test("the server implements the PowerDNS API", async (t) => {
  const tokens = {
    tools: { role: "operate", sha256: hash("sha256", KEY) },
    viewer: { role: "read", sha256: hash("sha256", "viewer") },
    acme: { role: "operate", sha256: hash("sha256", "acme"), rights: ACME },
  };
  const site = createSite(t, {
    node: { apiAccess: { tokens } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { web: { endpoints: { fra1: { pop: "fra", v4: "192.0.2.80" } } } },
    maps: { world: { country: "country.mmdb", default: "EU" } },
    policies: { near: { pool: "web" } },
    keys: { xfr: { name: "xfr.example.net", secret: Buffer.alloc(32, 7).toString("base64") } },
    zoneTemplate: { nameservers: ["ns1.example.net", "NS0.example.net"] },
    zones: { "example.org": { file: "zone", steer: { "@": "near" } } },
  });
  site.write("zone", zoneText(1, "*.shop A 192.0.2.9"));
  const places = { "81.0.0.0/8": "DE", "82.0.0.0/8": "FR", "83.0.0.0/8": "US" };
  site.write("country.mmdb", countryMmdb(places));
  const server = await startTestDaemon(site);
  const url = server.daemon.api.find((one) => one.startsWith("http://"))!;
  const pdns = clientOf(url);
  const patch: World["patch"] = async (status, ...rrsets) => {
    const reply = await pdns(`PATCH ${ZONE}`, { rrsets });
    assert.equal(reply.status, status, reply.text);
    return reply.body?.error ?? "";
  };
  const world = { server, url, pdns, patch };
  for (const part of [protocol, access, records, ownRecords, zones, dynamics, dynamicZones]) {
    await part(t, world);
  }
  await essentials(t, world);
  for (const [name, scene] of Object.entries(clientScenes)) {
    await t.test(`the requests of ${name} are handled`, () => scene(pdns, server.v4));
  }
});

async function essentials(t: TestContext, { server, pdns, patch }: World): Promise<void> {
  await t.test("X3: name servers of the template are served, and listed once changed", async () => {
    const isListed = async () => (await rrsetsOf(pdns, "plain.test.")).has("plain.test. NS");
    await sendAll(pdns, [[201, "POST /zones", { name: "plain.test.", kind: "Native" }]]);
    assert.equal((await ask(server.v4, "plain.test", "NS")).length, 2);
    assert.equal(await isListed(), false);
    const data = ["ns1.example.net."];
    await server.api("/api/v1/zones/plain.test/records/plain.test./NS", "PUT", { data });
    assert.equal(await isListed(), true);
  });

  await t.test("the SOA and the apex NS records survive a request to delete them", async () => {
    const essential = () =>
      Promise.all(["SOA", "NS"].map((type) => ask(server.v4, "example.org", type)));
    await patch(204, replace("cut.example.org.", "NS", "ns.example.net."));
    const before = await essential();
    await patch(204, remove("example.org.", "SOA"), replace("example.org.", "NS"));
    assert.deepEqual(await essential(), before);
    await patch(204, remove("example.org.", "NS"), remove("cut.example.org.", "NS"));
    assert.deepEqual((await essential())[1], before[1]);
    assert.equal(
      (await server.api("/api/v1/zones/example.org/records/cut.example.org/NS")).status,
      404,
    );
  });
}

async function protocol(t: TestContext, { server, pdns }: World): Promise<void> {
  await t.test("good and bad requests get the statuses of PowerDNS", async () => {
    await sendAll(pdns, requests);
    await sendAll(pdns, refusedHere, () => 422);
    const typesAt = async (query: string) =>
      (await pdns(`GET /zones/list.test.?${query}`)).body.rrsets.map((one: SentRRset) => one.type);
    assert.deepEqual((await typesAt("rrset_name=A.list.test")).sort(), ["A", "AAAA", "TXT"]);
    assert.deepEqual(await typesAt("rrset_name=a.list.test.&rrset_type=txt"), ["TXT"]);
    assert.deepEqual(await ask(server.v4, "half.list.test"), []);
    assert.deepEqual(await ask(server.v4, "www.text.test"), ["192.0.2.1"]);
  });

  await t.test(
    "/api stays an HTML page for other clients, and OpenAPI omits the PowerDNS routes",
    async () => {
      assert.deepEqual((await pdns("GET /api")).body, [{ url: "/api/v1", version: 1 }]);
      assert.match((await server.api("/api")).text, /^<!doctype html>/i);
      assert.doesNotMatch((await server.api("/api/v1/openapi.json")).text, /servers\/localhost/);
    },
  );

  await t.test("a zone of more than a mebibyte is sent and read at once", async () => {
    const rrsets = Array.from({ length: 100 }, (_, i) => ({
      ...replace(`h${i}.big.test.`, "TXT", `"${"x".repeat(3000)}"`),
      unknown: "x".repeat(10_000),
    }));
    assert.equal((await pdns("POST /zones", { name: "big.test.", kind: "Native" })).status, 201);
    assert.equal((await pdns("PATCH /zones/big.test.", { rrsets })).status, 204);
    const { body, headers } = await pdns("GET /zones/big.test.");
    assert.deepEqual([body.rrsets.length, headers["transfer-encoding"]], [101, "chunked"]);
    const exported = await pdns("GET /zones/big.test./export");
    // An export also has the two name servers of the template.
    assert.equal(exported.body.zone.trimEnd().split("\n").length, 103);
    assert.equal((await pdns("DELETE /zones/big.test.")).status, 204);
  });
}

/** Checks authentication, rights and the audit log on the PowerDNS API. */
async function access(t: TestContext, { server, url, patch }: World): Promise<void> {
  await t.test("authentication and rights apply, with errors in the PowerDNS format", async () => {
    const wrong = await clientOf(url, "wrong")("GET /zones");
    assert.deepEqual([wrong.status, wrong.headers["content-type"]], [401, "application/json"]);
    assert.deepEqual(Object.keys(wrong.body), ["error"]);
    const rrsets = [replace("_acme-challenge.example.org.", "TXT", '"x"')];
    assert.equal((await clientOf(url, "viewer")(`PATCH ${ZONE}`, { rrsets })).status, 403);
    const dynamic = dynamicContent("A", { a: poolOf("192.0.2.1") }, [{ pool: "a" }]);
    const comments = [{ account: "", content: "x" }];
    const acme = clientOf(url, "acme");
    await sendAll(acme, [
      [200, "GET /api"],
      [200, `GET ${ZONE}`],
      [204, `PATCH ${ZONE}`, { rrsets }],
      [200, `PUT ${ZONE}/notify`],
      [204, `PATCH ${ZONE}`, { rrsets: [remove("_acme-challenge.example.org.", "TXT")] }],
      [403, `PATCH ${ZONE}`, { rrsets: [...rrsets, remove("ns1.example.org.", "A")] }],
      [403, `PATCH ${ZONE}`, { rrsets: [replace("_acme-challenge.example.org.", "LUA", dynamic)] }],
      [403, `PATCH ${ZONE}`, { rrsets: [{ ...replace("example.org.", "LUA"), comments }] }],
      [403, `PUT ${ZONE}`, { account: "mine" }],
      [403, `DELETE ${ZONE}`],
      [403, `GET ${ZONE}/metadata`],
      [403, "GET /statistics"],
      [403, "POST /zones", { name: "list.test.", kind: "Native" }],
      [404, "GET /zones/list.test."],
      [404, "PATCH /zones/list.test.", { rrsets: [] }],
    ]);
    for (const path of ["/zones", "/zones?zone=list.test.", "/search-data?q=*"]) {
      assert.doesNotMatch((await acme(`GET ${path}`)).text, /list\.test/);
    }
  });

  await t.test("the audit log has each change, and no query parameter bypasses it", async () => {
    const rrsets = [replace("log.example.org.", "A", "192.0.2.7")];
    await sendAll(clientOf(url), [
      [422, `PATCH ${ZONE}?dryRun=true`, { rrsets }],
      [204, `PATCH ${ZONE}?api-key=${KEY}`, { rrsets }],
    ]);
    await patch(422, replace("log.example.org.", "A", "x"));
    const [made, refused] = (await server.api("/api/v1/audit?limit=2")).body;
    assert.deepEqual([made.who, made.operation], ["token tools", "powerdns.changeRecords"]);
    const parameters = { id: "example.org.", rrsets: "log.example.org. A 60 192.0.2.7" };
    assert.deepEqual(made.parameters, parameters);
    assert.match(refused.detail, /^rrsets\.0\.records\.0\.content: /);
  });
}

/** Checks record texts, comments and concurrent changes through the PowerDNS API. */
async function records(t: TestContext, { server, pdns, patch }: World): Promise<void> {
  const NAME = "text.example.org.";
  const read = async () => (await rrsetsOf(pdns, "example.org.")).get(`${NAME} TXT`);
  const contents = async () => (await read())?.records.map(({ content }) => content).sort();
  const OURS = `/api/v1/zones/example.org/records/${NAME}/TXT`;

  await t.test(
    "a record is read back in the form in which it was sent, until it changes",
    async () => {
      const sent = ['"v=DMARC1\\; p=none"', `"${"k".repeat(300)}"`].sort();
      await patch(204, replace(NAME, "TXT", ...sent));
      assert.deepEqual(await contents(), sent);
      const served = [`"${"k".repeat(255)}" "${"k".repeat(45)}"`, '"v=DMARC1; p=none"'];
      assert.deepEqual(await ask(server.v4, NAME, "TXT"), served);
      await patch(204, replace(NAME, "TXT", ...served));
      assert.deepEqual(await contents(), served);
      await patch(204, replace(NAME, "TXT", ...sent));
      await server.api(OURS, "PUT", { ttl: 60, data: [sent[1], "other"] });
      assert.deepEqual(await contents(), ['"other"', sent[1]]);
    },
  );

  await t.test("comments stay until they are replaced or their records are deleted", async () => {
    const comments = [{ account: "netbox", content: "managed", modified_at: 5 }];
    await patch(204, { name: NAME, type: "TXT", changetype: "REPLACE", comments });
    await patch(204, replace(NAME, "TXT", '"new"'));
    await patch(
      422,
      { ...replace(NAME, "TXT", '"x"'), comments: [] },
      replace(NAME, "CNAME", NAME),
    );
    assert.deepEqual((await read())?.comments, comments);
    const found = await pdns("GET /search-data?q=MAN?g*d&object_type=comment");
    assert.deepEqual(
      found.body.map(({ name }: { name: string }) => name),
      [NAME],
    );
    await server.api(OURS, "DELETE");
    assert.equal(await read(), undefined);
    await patch(204, replace(NAME, "TXT", '"again"'));
    assert.deepEqual((await read())?.comments, []);
    await patch(204, { ...replace(NAME, "TXT"), comments });
    assert.deepEqual(await read(), { comments, name: NAME, records: [], ttl: 0, type: "TXT" });
  });

  await t.test(
    "after concurrent requests, the records and the comments come from the same one",
    async () => {
      const writes = ["1", "2", "3", "4", "5", "6"].map((content) =>
        patch(204, {
          ...replace(NAME, "TXT", `"${content}"`),
          comments: [{ account: "", content }],
        }),
      );
      await Promise.all(writes);
      const { comments, records } = (await read())!;
      assert.equal(records[0]!.content, `"${comments[0]!.content}"`);
    },
  );
}

async function ownRecords(t: TestContext, { server, pdns, patch }: World): Promise<void> {
  await t.test("a steered name is left out, and only its other types can be changed", async () => {
    assert.equal((await rrsetsOf(pdns, "example.org.")).has("example.org. A"), false);
    assert.match(await patch(422, replace("example.org.", "A", "192.0.2.1")), /policy near/);
    const dynamic = dynamicContent("A", { a: poolOf("192.0.2.1") }, [{ pool: "a" }]);
    assert.match(await patch(422, replace("example.org.", "LUA", dynamic)), /policy near/);
    await patch(204, remove("example.org.", "LUA"), replace("example.org.", "MX", "1 mx.test."));
    assert.deepEqual(await ask(server.v4, "example.org", "MX"), ["1 mx.test."]);
    assert.deepEqual(await ask(server.v4, "example.org"), ["192.0.2.80"]);
  });

  await t.test("the records of an ACME challenge are hidden, and survive a PATCH", async () => {
    const before = [...(await rrsetsOf(pdns, "example.org.")).keys()].sort();
    const challenge = { fqdn: "_acme-challenge.a.shop.example.org.", value: "v".repeat(43) };
    assert.equal((await server.api("/api/v1/acme/present", "POST", challenge)).status, 200);
    assert.deepEqual([...(await rrsetsOf(pdns, "example.org.")).keys()].sort(), before);
    await patch(204, replace(challenge.fqdn, "TXT", '"mine"'));
    const served = () => ask(server.v4, challenge.fqdn, "TXT");
    assert.deepEqual(await served(), ['"mine"', `"${challenge.value}"`]);
    await patch(204, remove(challenge.fqdn, "TXT"));
    assert.deepEqual(await served(), [`"${challenge.value}"`]);
  });
}

/** Checks how the fields, metadata and comments of PowerDNS apply to zones. */
async function zones(t: TestContext, { server, pdns }: World): Promise<void> {
  const OWN = "/zones/own.test.";
  await t.test("fields and metadata become the settings of a zone", async () => {
    const comments = [{ account: "", content: "old" }];
    const rrsets = [{ ...replace("own.test.", "A", "192.0.2.1"), comments }];
    const zone = { name: "own.test.", kind: "Master", master_tsig_key_ids: ["xfr.example.net."] };
    await sendAll(pdns, [
      [201, "POST /zones", { ...zone, rrsets }],
      [200, `PUT ${OWN}/metadata/ALLOW-AXFR-FROM`, { metadata: ["127.0.0.1"] }],
      [201, `POST ${OWN}/metadata`, { kind: "ALSO-NOTIFY", metadata: ["127.0.0.1:1"] }],
      [422, `POST ${OWN}/metadata`, { kind: "ALSO-NOTIFY", metadata: ["nowhere"] }],
      [422, `PUT ${OWN}/metadata/TSIG-ALLOW-DNSUPDATE`, { metadata: ["none"] }],
      [200, `PUT ${OWN}/metadata/TSIG-ALLOW-DNSUPDATE`, { metadata: ["xfr.example.net"] }],
      [204, `DELETE ${OWN}/metadata/TSIG-ALLOW-DNSUPDATE`],
      [422, "POST /zones", { name: "bad.test.", kind: "Native", zone: "www 60 IN A nonsense\n" }],
    ]);
    const { settings } = (await server.api("/api/v1/zones/own.test/settings")).body;
    const allowTransfer = [{ key: "xfr", tls: false }, "127.0.0.1", "+defaults"];
    assert.deepEqual(settings, { allowTransfer, notify: ["127.0.0.1:1", "+defaults"] });
    assert.deepEqual((await pdns(`GET ${OWN}`)).body.master_tsig_key_ids, ["xfr.example.net."]);
  });

  await t.test("comments are deleted with their zone, whichever API deletes it", async () => {
    assert.equal((await server.api("/api/v1/zones/own.test", "DELETE")).status, 200);
    await pdns("POST /zones", { name: "own.test.", kind: "Native", zone: "@ 60 A 192.0.2.1\n" });
    assert.deepEqual((await rrsetsOf(pdns, "own.test.")).get("own.test. A")?.comments, []);
  });

  await t.test("a zone from the files accepts only settings that have no effect", async () => {
    await sendAll(pdns, [
      [204, `PUT ${ZONE}`, { kind: "Native", account: "ops", masters: [] }],
      [422, `PUT ${ZONE}`, { kind: "Slave", masters: ["127.0.0.1:1"] }],
      [422, `PUT ${ZONE}/metadata/ALLOW-AXFR-FROM`, { metadata: ["127.0.0.1"] }],
      [422, `DELETE ${ZONE}`],
    ]);
    const [{ kind, account }] = (await pdns("GET /zones?zone=example.org.")).body;
    assert.deepEqual([kind, account], ["Native", "ops"]);
  });
}

const POOLS = {
  de: { ...poolOf("192.0.2.1"), fallback: "eu" },
  eu: poolOf("192.0.2.2"),
  lab: poolOf("192.0.2.3"),
  rest: poolOf("192.0.2.4"),
};
const RULES = [
  { pool: "lab", subnets: ["81.1.0.0/16"] },
  { pool: "de", geos: ["EU-DE"] },
  { pool: "eu", geos: ["EU"] },
  { pool: "rest" },
];

/** All steering resources, as the API lists them. */
const steeringOf = async (server: TestDaemon): Promise<string> =>
  (await server.api("/api/v1/resources")).text;

/** Checks the creation, fallback and removal of a dynamic (LUA) record. */
async function dynamics(t: TestContext, { server, pdns, patch }: World): Promise<void> {
  const NAME = "geo.example.org.";
  const content = dynamicContent("A", POOLS, RULES);
  const answer = async (client: string) => (await ask(server.v4, NAME, "A", `${client}/24`)).join();
  const before = await steeringOf(server);

  await t.test("a dynamic record is made with the rest of its PATCH, or not at all", async () => {
    await patch(204, replace(NAME, "A", "192.0.2.99"));
    assert.match(await patch(422, replace(NAME, "LUA", content)), /cannot have both/);
    const swap = [remove(NAME, "A"), replace(NAME, "LUA", content)];
    await patch(422, ...swap, replace("ns1.example.org.", "CNAME", NAME));
    const tooFine = dynamicContent("A", POOLS, [
      { pool: "de", subnets: ["2001:db8::/96"] },
      RULES[3]!,
    ]);
    await patch(422, remove(NAME, "A"), replace(NAME, "LUA", tooFine));
    assert.deepEqual([await answer("81.0.0.0"), await steeringOf(server)], ["192.0.2.99", before]);
    await patch(204, ...swap);
    const clients = ["81.0.0.0", "82.0.0.0", "81.1.0.0", "83.0.0.0", "84.0.0.0"];
    const last = (await Promise.all(clients.map(answer))).map((one) => one.at(-1));
    assert.deepEqual(last, ["1", "2", "3", "4", "4"]);
    const read = (await rrsetsOf(pdns, "example.org.")).get(`${NAME} LUA`)!;
    assert.deepEqual([read.ttl, read.records], [60, [{ content, disabled: false }]]);
  });

  await t.test("a dynamic record uses its fallback when a pool is down", async () => {
    const de = { values: [{ value: "192.0.2.1", status: "down" }], fallback: "eu" };
    await patch(204, replace(NAME, "LUA", dynamicContent("A", { ...POOLS, de }, RULES.slice(1))));
    assert.deepEqual(
      [await answer("81.0.0.0"), await answer("81.1.0.0")],
      ["192.0.2.2", "192.0.2.2"],
    );
    assert.doesNotMatch(await steeringOf(server), /\.lab|81\.1\.0\.0/);
  });

  await t.test("a second dynamic record does not silently replace the first", async () => {
    const v6 = dynamicContent("AAAA", { a: poolOf("2001:db8::1") }, [{ pool: "a" }]);
    assert.match(await patch(422, replace(NAME, "LUA", v6)), /can have no other/);
    await patch(204, replace(NAME, "AAAA", "2001:db8::1"));
    assert.deepEqual(await ask(server.v4, NAME, "AAAA"), ["2001:db8::1"]);
  });

  await t.test(
    "a dynamic record that becomes static leaves no steering resources behind",
    async () => {
      await patch(204, remove(NAME, "LUA"), replace(NAME, "A", "192.0.2.98"));
      assert.deepEqual(
        [await answer("81.0.0.0"), await steeringOf(server)],
        ["192.0.2.98", before],
      );
    },
  );
}

async function dynamicZones(t: TestContext, { server, pdns }: World): Promise<void> {
  await t.test("dynamic records are created and deleted with their zone", async () => {
    const before = await steeringOf(server);
    const alias = dynamicContent("CNAME", { a: poolOf("cdn.example.net.") }, [{ pool: "a" }]);
    const rrsets = [
      replace("dyn.test.", "LUA", dynamicContent("A", POOLS, RULES)),
      replace("*.dyn.test.", "LUA", alias),
    ];
    const zone = { name: "dyn.test.", kind: "Master" };
    const clash = replace("*.dyn.test.", "TXT", '"x"');
    const below = [
      replace("sub.dyn.test.", "NS", "ns.test."),
      replace("a.sub.dyn.test.", "LUA", alias),
    ];
    await sendAll(pdns, [
      [422, "POST /zones", { ...zone, rrsets: [...rrsets, clash] }],
      [422, "POST /zones", { ...zone, rrsets: below }],
      [404, "GET /zones/dyn.test."],
      [201, "POST /zones", { ...zone, rrsets }],
      [422, "PATCH /zones/dyn.test.", { rrsets: below }],
    ]);
    assert.deepEqual(await ask(server.v4, "dyn.test", "A", "82.0.0.0/24"), ["192.0.2.2"]);
    assert.deepEqual(await ask(server.v4, "x.dyn.test", "CNAME"), ["cdn.example.net."]);
    await sendAll(pdns, [[204, "DELETE /zones/dyn.test."]]);
    assert.equal(await steeringOf(server), before);
    await sendAll(pdns, [[201, "POST /zones", { ...zone, rrsets }]]);
    assert.equal((await server.api("/api/v1/zones/dyn.test", "DELETE")).status, 200);
    assert.equal(await steeringOf(server), before);
  });
}
