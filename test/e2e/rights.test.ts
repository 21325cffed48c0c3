// SPDX-License-Identifier: Apache-2.0
/** Tokens and keys with rights, on a loopback address where requests without a token may operate. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../src/app/api/routes.ts";
import { Rcode } from "../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { dialectRows } from "../../src/features/powerdns/rows.ts";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { type Requester, requesterOf, tokensOf } from "../support/limited.ts";
import { dynamicContent, poolOf, replace } from "../support/migration/powerdns-client.ts";
import { updatedZone } from "../support/zones/dynamic-zone.ts";
import { serveHttp } from "../unit/steering/plugins/servers.ts";

const ACME = [{ zones: ["example.org"], names: ["_acme-challenge.**"], types: ["TXT"] }];
const RECORDS = "/api/v1/zones/example.org/records";
const SECRET = Buffer.alloc(32, 1);
const TXT = { ttl: 60, data: ["x"] };

test("rights limit a caller on every route", async (t) => {
  const site = createSite(t, {
    node: {
      apiAccess: {
        withoutToken: "nothing",
        tokens: tokensOf({
          acme: ACME,
          own: [{ zones: ["example.org"] }],
          shop: [{ zones: ["*.shops.example"], manage: true }],
        }),
      },
    },
    keys: { acme: { secret: SECRET.toString("base64"), rights: ACME } },
    zoneDefaults: { allowUpdate: [{ key: "acme" }] },
    probes: { octodns: { kind: "tcp", port: await serveHttp(t, (_, reply) => void reply.end()) } },
    zones: {
      "example.org": { file: "zone" },
      "secret.example": { file: "other" },
      "secret.example.org": { file: "zone" },
      "secret.b.shops.example": { file: "zone" },
    },
  });
  site.write(
    "other",
    zoneText(
      1,
      "www AAAA 2001:db8::1",
      "_acme-challenge.shared CNAME _acme-challenge.shared.example.org.",
      "_acme-challenge.hop CNAME www",
      "sub NS ns.invalid.",
    ),
  );
  site.write("zone", zoneText(1, "www A 192.0.2.1", "_acme-challenge.alias CNAME www"));
  const server = await startTestDaemon(site);
  const acme = requesterOf(server, "acme");
  const lastAudit = async () => (await server.api("/api/v1/audit?limit=1")).body[0];

  await t.test("an ACME client writes its TXT records and nothing else", async () => {
    const own = "_acme-challenge.www.example.org";
    assert.equal((await acme("PUT", `${RECORDS}/${own}/TXT`, TXT)).status, 200);
    assert.equal((await acme("PUT", `${RECORDS}/www.example.org/TXT`, TXT)).status, 403);
    assert.equal((await acme("DELETE", `${RECORDS}/www.example.org/A`)).status, 403);
    const changes = [
      { name: own, type: "TXT", ttl: 0, data: [] },
      { name: own, type: "A", ttl: 60, data: ["192.0.2.66"] },
    ];
    const { status, body } = await acme("POST", RECORDS, { changes });
    assert.equal(status, 403);
    assert.match(body.detail, /token acme may not change _acme-challenge.www.example.org. A /);
    const { who, detail } = await lastAudit();
    assert.deepEqual([who, detail], ["token acme", body.detail]);
    assert.equal((await ask(server.v4, `${own}.`, "TXT")).length, 1);
    assert.deepEqual(await ask(server.v4, "www.example.org."), ["192.0.2.1"]);
  });

  await t.test("a key with the same rights is allowed and refused the same changes", async () => {
    const key = { name: nameFromText("acme")!, algorithm: "hmac-sha256", secret: SECRET } as const;
    const { update } = updatedZone(server.v4, "example.org.", key);
    assert.equal(await update('_acme-challenge 60 TXT "a"'), Rcode.NOERROR);
    assert.equal(await update("_acme-challenge 0 ANY *"), Rcode.NOERROR);
    const other = updatedZone(server.v4, "secret.example.", key);
    assert.equal(await other.update('_acme-challenge 60 TXT "a"'), Rcode.REFUSED);
    const address = { ttl: 60, data: ["192.0.2.2"] };
    await server.api(`${RECORDS}/_acme-challenge.example.org/A`, "PUT", address);
    assert.equal(await update("_acme-challenge 0 ANY *"), Rcode.REFUSED);
    assert.deepEqual(await ask(server.v4, "_acme-challenge.example.org."), address.data);
    await until("the audit log has it", async () => {
      const { who, detail } = await lastAudit();
      return who === "key acme" && /change _acme-challenge.example.org. A /.test(detail);
    });
  });

  await t.test("a challenge needs the right where its record is written", async () => {
    const value = "v".repeat(43);
    const post = async (verb: string, fqdn: string) =>
      (await acme("POST", `/api/v1/acme/${verb}`, { fqdn, value })).status;
    const [own, foreign] = ["_acme-challenge.www.example.org", "_acme-challenge.secret.example"];
    await server.api("/api/v1/acme/present", "POST", { fqdn: foreign, value });
    assert.equal(await post("present", own), 200);
    assert.equal((await acme("GET", "/api/v1/acme")).body.length, 1);
    for (const fqdn of ["www.example.org", "_acme-challenge.alias.example.org", foreign]) {
      assert.equal(await post("present", fqdn), 403, fqdn);
    }
    assert.equal(await post("cleanup", "secret.example"), 403);
    // By the name of the certificate, and again when it is gone.
    for (const _ of [1, 2]) assert.equal(await post("cleanup", "www.example.org"), 200);
    assert.equal((await server.api("/api/v1/acme")).body.length, 1);
  });

  await t.test("with `manage` a token makes and deletes its own zones", async () => {
    const shop = requesterOf(server, "shop");
    const make = async (as: Requester, zone: string, query = "") =>
      (await as("POST", `/api/v1/zones${query}`, { zone, nameservers: ["ns.invalid"] })).status;
    assert.equal(await make(shop, "a.shops.example"), 201);
    assert.equal(await make(shop, "www.example.org"), 403);
    assert.equal(await make(shop, "secret.example", "?dryRun=true"), 403);
    assert.equal(await make(acme, "example.org"), 403);
    const steer = "/api/v1/resources/names/www.a.shops.example";
    assert.equal((await shop("PUT", steer, { value: { policy: "any" } })).status, 403);
    const including = { zone: "b.shops.example", text: `$INCLUDE ${site.path("zone")}\n` };
    assert.match((await shop("POST", "/api/v1/zones", including)).text, /INCLUDE/);
    assert.equal((await shop("DELETE", "/api/v1/zones/a.shops.example")).status, 200);
  });

  await t.test("a token sees its own zones, but cannot manage them", async () => {
    const { body } = await acme("GET", "/api/v1/zones?limit=1");
    assert.deepEqual([body.length, body[0].zone], [1, "example.org."]);
    assert.equal((await acme("GET", RECORDS)).status, 200);
    assert.equal((await acme("POST", "/api/v1/zones/example.org/reload")).status, 403);
    assert.equal((await acme("POST", "/api/v1/reload")).status, 403);
    const { who, operation, status } = await lastAudit();
    assert.deepEqual([who, operation, status], ["token acme", "reload", 403]);
  });

  await t.test("no route shows or changes another zone", async () => {
    // The sign-in has a field `secret`, and no zones.
    for (const { method, path, rights } of routes.filter(({ id }) => id !== "signInByLink")) {
      const filled = path.replace(":zone", "secret.example").replaceAll(/:\w+/g, "x");
      const { status, text } = await acme(method, filled);
      if (rights !== "own" || path.includes(":zone")) assert.equal(status, 403, path);
      else assert.doesNotMatch(text, /secret/, path);
    }
  });

  await t.test("in its own zone a token may change only records", async () => {
    const body = (path: string) => (/remove$/.test(path) ? { data: ["x"] } : TXT);
    const changing = routes.filter(
      ({ method, path }) => method !== "GET" && path.includes(":zone"),
    );
    for (const { method, path, id, body: shape } of changing) {
      if (["notifyZone", "changeRecords", "importRecords"].includes(id)) continue;
      const filled = path.replace(":zone", "example.org").replace(":name/:type", "example.org/TXT");
      assert.equal((await acme(method, filled, shape ? body(path) : undefined)).status, 403, id);
    }
  });

  await t.test("the API of PowerDNS has the same limits", async () => {
    const patch = (name: string) => {
      const records = [{ content: '"x"' }];
      return { rrsets: [{ name, type: "TXT", ttl: 60, changetype: "REPLACE", records }] };
    };
    const zone = "/api/v1/servers/localhost/zones/example.org.";
    assert.equal((await acme("PATCH", zone, patch("_acme-challenge.a.example.org."))).status, 204);
    const forbidden = { name: "example.org.", ...patch("example.org.") };
    for (const { method, path, id } of dialectRows) {
      const call = (name: string) => {
        const filled = path.replace(":id", name).replace(":kind", "X-A");
        return acme(method, `${filled}?q=*`, method === "GET" ? undefined : forbidden);
      };
      const foreign = await call("secret.example.");
      if (path.includes(":id")) assert.equal(foreign.status, 404, id);
      else assert.doesNotMatch(foreign.text, /secret/, id);
      // These change nothing.
      if (method === "GET" || /notify|rectify|flushCache/.test(id)) continue;
      assert.equal((await call("example.org.")).status, 403, id);
    }
  });

  const own = requesterOf(server, "own");
  const powerDnsZone = "/api/v1/servers/localhost/zones/example.org.";

  /** Zones named `secret` exist, and those named `absent` do not. */
  const assertAlike = async (send: (label: string) => ReturnType<Requester>) => {
    const [secret, absent] = [await send("secret"), await send("absent")];
    const text = secret.text.replaceAll("secret", "absent");
    assert.deepEqual([secret.status, text], [absent.status, absent.text]);
    return absent;
  };

  await t.test("no route replies differently for a zone that exists", async () => {
    for (const { method, path } of [...routes, ...dialectRows]) {
      const parameter = path.includes("/servers/") ? "/zones/:id" : "/zones/:zone";
      if (!path.includes(parameter)) continue;
      await assertAlike((label) =>
        own(method, path.replace(parameter, `/zones/${label}.example.`).replaceAll(/:\w+/g, "x")),
      );
    }
    for (const path of ["zone-search?find=", "servers/localhost/zones?zone="])
      await assertAlike((label) => own("GET", `/api/v1/${path}${label}.example.`));
  });

  await t.test(
    "a challenge does not reveal whether a zone exists, but may follow a CNAME from any zone",
    async () => {
      const post = (verb: string, name: string) =>
        acme("POST", `/api/v1/acme/${verb}`, {
          fqdn: `_acme-challenge.${name}`,
          value: "w".repeat(43),
        });
      for (const verb of ["present", "cleanup"]) {
        for (const prefix of ["", "hop.", "a.sub."]) {
          const { status } = await assertAlike((label) => post(verb, `${prefix}${label}.example`));
          assert.equal(status, 403);
        }
        assert.equal((await post(verb, "shared.secret.example")).body.zone, "example.org.");
        assert.equal((await post(verb, "secret.example.org")).body.zone, "example.org.");
      }
    },
  );

  await t.test(
    "targets and child zones in a batch, import or new zone do not reveal whether a zone exists",
    async () => {
      const tryChanges = (...changes: object[]) =>
        own("POST", `${RECORDS}?dryRun=true`, { changes });
      const name = "www.example.org";
      for (const type of ["CNAME", "ALIAS"]) {
        const { status } = await assertAlike((label) =>
          tryChanges(
            { name, type: "A", ttl: 60, data: [] },
            { name, type, ttl: 60, data: [`www.${label}.example.`] },
          ),
        );
        assert.equal(status, 200);
      }
      await assertAlike((label) =>
        tryChanges({ name: `a.${label}.example.org`, type: "TXT", ...TXT }),
      );

      const textOf = (label: string) => zoneText(9, `a.${label} A 192.0.2.1`);
      await assertAlike((label) =>
        own("POST", "/api/v1/zones/example.org/import?dryRun=true", { text: textOf(label) }),
      );
      const shop = requesterOf(server, "shop");
      const { status } = await assertAlike((label) =>
        shop("POST", "/api/v1/zones?dryRun=true", { zone: "b.shops.example", text: textOf(label) }),
      );
      assert.equal(status, 200);
    },
  );

  await t.test(
    "the status of an ALIAS does not reveal that its target is on this server",
    async () => {
      const alias = { ttl: 60, data: ["none.secret.example."] };
      const { status, body } = await own("PUT", `${RECORDS}/flat.example.org/ALIAS`, alias);
      assert.deepEqual([status, body.warnings ?? []], [200, []]);

      const describe = ({ aliases }) =>
        new Set(aliases.map(({ kind, notes }) => `${kind} ${notes.length}`));
      const path = "/api/v1/zones/example.org";
      assert.deepEqual(describe((await own("GET", path)).body), new Set(["remote 0"]));
      assert.deepEqual(
        describe((await own("GET", "/api/v1/zones")).body[0]),
        new Set(["remote 0"]),
      );
      assert.deepEqual(describe((await server.api(path)).body), new Set(["static 1"]));
    },
  );

  await t.test("only an operator can aim the probe of a dynamic record at the server", async () => {
    const patchOf = (type: string, value: string) => {
      const content = dynamicContent(type, { all: poolOf(value) }, [{ pool: "all" }]);
      return { rrsets: [replace("dyn.example.org.", "LUA", content)] };
    };
    const listEndpoints = async () => (await server.api("/api/v1/endpoints")).text;
    for (const patch of [patchOf("A", "127.0.0.1"), patchOf("AAAA", "::ffff:127.0.0.1")]) {
      const { status, body } = await own("PATCH", powerDnsZone, patch);
      assert.equal(status, 422);
      assert.match(body.error, /is loopback, so probing it needs a token that is not limited/);
    }
    assert.doesNotMatch(await listEndpoints(), /dyn/);

    assert.equal((await server.api(powerDnsZone, "PATCH", patchOf("A", "127.0.0.1"))).status, 204);
    assert.doesNotMatch((await server.api("/api/v1/resources")).text, /probesUpMin/);
  });

  await t.test("a token can neither choose nor inflate its audit entries", async () => {
    const long = replace(
      "a.example.org.",
      "TXT",
      ...["a", "b", "c"].map((one) => `"${one.repeat(250)}" `.repeat(9).trim()),
    );
    const rrsets = [long, replace("b.example.org.", "A", "192.0.2.1")];
    const query = "?id=example.net.&rrsets=none&author=token%20admin";
    assert.equal((await own("PATCH", powerDnsZone + query, { rrsets })).status, 204);
    const { who, parameters, shortened, limited } = await lastAudit();
    assert.deepEqual(
      [who, parameters.id, shortened, limited],
      ['"token admin" (token own)', "example.org.", true, true],
    );
    assert.match(parameters.rrsets, /^2 RRsets: a.example.org. TXT; b.example.org. A\./);

    const keys = Array.from({ length: 1000 }, (_, i) => [`${i}`.padEnd(500, "k"), "v".repeat(500)]);
    assert.equal((await own("POST", RECORDS, Object.fromEntries(keys))).status, 400);
    const refused = await lastAudit();
    assert.deepEqual([refused.status, refused.parameters], [400, { zone: "example.org" }]);
  });
});

test("a customer's host name that leads to the server is not probed, and keeps its drain", async (t) => {
  const names = createSite(t, { zones: { "cust.test": { file: "zone" } } });
  names.write("zone", zoneText(1, "lo A 127.0.0.1"));
  const resolver = await startTestDaemon(names);

  let requests = 0;
  const port = await serveHttp(t, (_, reply) => void reply.end(String((requests += 1))));
  const site = createSite(t, {
    node: {
      resolvers: [`127.0.0.1:${resolver.v4.port}`],
      apiAccess: { tokens: tokensOf({ own: [{ zones: ["example.org"] }] }) },
    },
    allowAddresses: ["127.0.0.0/8"],
    probes: { octodns: { kind: "http", port } },
    zones: { "example.org": { file: "zone" } },
  });
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);

  const path = "/api/v1/servers/localhost/zones/example.org.";
  const content = dynamicContent("CNAME", { all: poolOf("lo.cust.test.") }, [{ pool: "all" }]);
  const patch = { rrsets: [replace("dyn.example.org.", "LUA", content)] };
  const listEndpoints = () => server.api("/api/v1/endpoints");
  assert.equal((await requesterOf(server, "own")("PATCH", path, patch)).status, 204);
  await until("the prober has declined", async () =>
    /not probed/.test((await listEndpoints()).text),
  );
  assert.equal(requests, 0);

  const [{ endpoint }] = (await listEndpoints()).body;
  const drain = await server.api(`/api/v1/forced/drain?subject=${endpoint}&force=true`, "POST");
  assert.equal(drain.status, 200, drain.text);
  assert.equal((await server.api(path, "PATCH", patch)).status, 204);
  await until("the operator's record is probed", () => requests > 0);
  assert.equal((await server.api("/api/v1/forced")).body[0].endpoints, 1);
});
