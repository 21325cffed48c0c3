// SPDX-License-Identifier: Apache-2.0
/** Records of zones over the API: read in parts, changed under a condition, served at once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";

interface Set {
  readonly name: string;
  readonly type: string;
  readonly ttl: number;
  readonly data: readonly string[];
}

test("records can be read and changed over the API", async (t) => {
  const site = createSite(t, {
    pops: { fra: { latitude: 50.11, longitude: 8.68, country: "DE" } },
    pools: { web: { endpoints: { one: { pop: "fra", v4: "192.0.2.80" } } } },
    zones: {
      "example.org": { file: "org" },
      "large.example": { file: "large" },
      "own.example.org": { file: "own" },
    },
  });
  const more = ["www A 192.0.2.1", "alias CNAME www", "sub NS ns.sub", "ns.sub A 192.0.2.7"];
  site.write("org", zoneText(7, ...more));
  site.write("large", zoneText(1, "$GENERATE 1-3000 h$ A 192.0.2.9"));
  site.write("own", zoneText(1));
  const server = await startTestDaemon(site);
  const records = "/api/v1/zones/example.org/records";
  const put = (name: string, type: string, data: readonly string[], ifMatch?: string) =>
    server.api(`${records}/${name}/${type}`, "PUT", { ttl: 60, data }, ifMatch);

  await t.test("the records of a zone are listed in pages of any size", async () => {
    const whole = await server.api(records);
    assert.equal(whole.headers.etag, '"7"');
    const www = { name: "www.example.org.", type: "A", ttl: 300, data: ["192.0.2.1"] };
    assert.deepEqual((await server.api(`${records}?name=WWW.example.org`)).body, [www]);
    const seen: string[] = [];
    let parts = 0;
    for (let path = "/api/v1/zones/large.example/records?limit=700"; path !== ""; parts += 1) {
      const part = await server.api(path);
      assert.equal(part.status, 200, part.text);
      seen.push(...part.body.map(({ name, type }: Set) => `${name} ${type}`));
      path = /^<(.*)>; rel="next"$/.exec(part.headers.link?.toString() ?? "")?.[1] ?? "";
    }
    assert.deepEqual([parts, seen.length, new Set(seen).size], [5, 3003, 3003]);
    const zones = await server.api("/api/v1/zones?limit=1");
    assert.equal(zones.body.length, 1);
    const [, next] = /^<(.*)>/.exec(zones.headers.link!.toString())!;
    const last = await server.api(next!);
    assert.deepEqual(last.body[0].zone, "large.example.");
    const file = await server.api("/api/v1/zones/large.example/file");
    assert.equal(new Set(file.text.trimEnd().split("\n")).size, 3003);
  });

  await t.test("a change is served when the reply comes, and is in the audit log", async () => {
    const done = await put("new.example.org", "MX", ["10 www.example.org", "20 mx.example.net."]);
    assert.deepEqual([done.status, done.body], [200, { zone: "example.org.", serial: 8 }]);
    assert.equal(done.headers.etag, '"8"');
    const served = ["10 www.example.org.", "20 mx.example.net."];
    assert.deepEqual(await ask(server.v4, "new.example.org", "MX"), served);
    await put("new.example.org", "MX", ["30 www.example.org."]);
    assert.deepEqual(await ask(server.v4, "new.example.org", "MX"), ["30 www.example.org."]);
    const gone = await server.api(`${records}/new.example.org/MX`, "DELETE");
    assert.equal(gone.status, 200, gone.text);
    assert.deepEqual(await ask(server.v4, "new.example.org", "MX"), []);
    const { body: audit } = await server.api("/api/v1/audit?limit=1");
    assert.deepEqual(audit[0].parameters, {
      zone: "example.org",
      name: "new.example.org",
      type: "MX",
    });
  });

  await t.test("of two writers that read the same version, one has to read again", async () => {
    const { etag } = (await server.api(records)).headers;
    const both = await Promise.all([
      put("a.example.org", "A", ["192.0.2.1"], etag),
      put("a.example.org", "A", ["192.0.2.2"], etag),
    ]);
    assert.deepEqual(both.map(({ status }) => status).sort(), [200, 412]);
    const loser = both.find(({ status }) => status === 412)!;
    assert.match(
      loser.body.detail,
      /^the zone has the serial \d+, but the request expects \d+: read the records again\.$/,
    );
    const winner = both[0]!.status === 200 ? "192.0.2.1" : "192.0.2.2";
    assert.deepEqual(await ask(server.v4, "a.example.org"), [winner]);
  });

  await t.test(
    "concurrent drains, challenges and zone actions also conflict on the same ETag",
    async () => {
      const fqdn = "_acme-challenge.example.org";
      const cases = [
        ["/api/v1/forced", "/drain?subject=fra", "/down?subject=web/one"],
        ["/api/v1/acme", "/present", "/present"],
      ];
      for (const [path, ...changes] of cases) {
        const { etag } = (await server.api(path!)).headers;
        const both = await Promise.all(
          changes.map((change, i) => {
            const value = String(i).repeat(43);
            const body = path === "/api/v1/acme" ? { fqdn, value } : undefined;
            return server.api(path + change, "POST", body, etag);
          }),
        );
        assert.deepEqual(both.map(({ status }) => status).sort(), [200, 412], both[0]!.text);
        const { headers } = both.find(({ status }) => status === 200)!;
        assert.notEqual(headers.etag, etag);
        assert.equal(headers.etag, (await server.api(path!)).headers.etag);
      }
      // The server may notice the file by itself, so only the reload without a condition surely works.
      const reloadLarge = (ifMatch?: string) =>
        server.api("/api/v1/zones/large.example/reload", "POST", undefined, ifMatch);
      site.replace("large", zoneText(2));
      await reloadLarge();
      assert.equal((await reloadLarge('"1"')).status, 412);
      const again = await reloadLarge('"2"');
      assert.deepEqual([again.status, again.headers.etag], [200, '"2"']);
      const reload = await server.api("/api/v1/reload", "POST", undefined, '"1"');
      assert.deepEqual(
        [reload.status, reload.body.detail],
        [412, "This path has no ETag, so it does not support If-Match."],
      );
    },
  );

  await t.test("several changes are applied atomically", async () => {
    const before = (await server.api(records)).body;
    const post = (...changes: readonly object[]) => server.api(records, "POST", { changes });
    const row = (name: string, type: string, ...data: readonly string[]) => {
      return { name: `${name}.example.org`, type, ttl: 60, data };
    };
    const moved = await post(row("www", "CNAME", "a.example.org."), row("www", "A"));
    assert.equal(moved.status, 200, moved.text);
    assert.equal((await post(row("www", "A", "192.0.2.1"), row("www", "CNAME"))).status, 200);
    const cases: readonly (readonly [object, number, RegExp])[] = [
      [row("b", "A", "192.0.2.300"), 400, /"changes\.1\.data\.0"/],
      [{ ...row("b", "A"), name: "b.example.net" }, 400, /"changes\.1\.name"/],
      [{ ...row("b", "A"), ttl: -1 }, 400, /"changes\.1\.ttl"/],
      [row("b", "NOTHING", "x"), 400, /"changes\.1\.type"/],
      [row("alias", "A", "192.0.2.1"), 422, /beside a CNAME/],
      [{ ...row("b", "NS"), name: "example.org" }, 422, /a zone needs its SOA and at least one NS/],
      [row("good", "A"), 400, /given twice with the type A/],
      [row("b", "CNAME", "a.example.net", "b.example.net"), 400, /only one CNAME/],
      [row("b", "TXT", "a".repeat(40_000), "b".repeat(40_000)), 400, /does not fit/],
      [row("good", "A", "192.0.2.2"), 400, /given twice with the type A/],
      [row("b", "CNAME", "@"), 400, /relative name @/],
      [{ ...row("b", "A", "192.0.2.1"), name: "@.example.org" }, 400, /@ as a label/],
      [row("bücher", "A", "192.0.2.1"), 400, /xn--bcher-kva\.example\.org/],
      [row("app.own", "A", "192.0.2.1"), 422, /belongs in the child zone own\.example\.org\./],
      [row("own", "TXT", "a"), 422, /belongs in the child zone own\.example\.org\./],
      [row("a.sub", "TXT", "a"), 422, /sub\.example\.org\. is delegated/],
    ];
    for (const [change, status, reason] of cases) {
      const got = await post(row("good", "A", "192.0.2.1"), change);
      assert.equal(got.status, status, got.text);
      assert.match(got.text, reason);
    }
    assert.equal((await server.api("/api/v1/zones/x.example/records")).status, 404);
    assert.equal((await put("www.example.org", "A", ["192.0.2.1"], "seven")).status, 400);
    const sorted = (sets: readonly Set[]) =>
      sets
        .filter(({ type }) => type !== "SOA")
        .map((one) => one.name)
        .sort();
    assert.deepEqual(sorted((await server.api(records)).body), sorted(before));

    const servers = row("own", "NS", "ns1.own.example.org");
    const delegated = await post(servers, row("ns1.own", "A", "192.0.2.53"));
    assert.equal(delegated.status, 200, delegated.text);
    for (const text of ["v=DMARC1; p=none", "v=DMARC1; p=reject", "v=DMARC1; p=reject"]) {
      assert.equal((await post(row("_dmarc", "TXT"), row("_dmarc", "TXT", text))).status, 200);
      assert.deepEqual(await ask(server.v4, "_dmarc.example.org", "TXT"), [`"${text}"`]);
    }
  });

  await t.test("with If-None-Match a set is created, but not replaced", async () => {
    const create = async (address: string): Promise<number> => {
      const url = server.daemon.api.find((one) => one.startsWith("http://"));
      const reply = await fetch(`${url}${records}/once.example.org/A`, {
        method: "PUT",
        headers: { "content-type": "application/json", "if-none-match": "*" },
        body: JSON.stringify({ ttl: 60, data: [address] }),
      });
      await reply.text();
      return reply.status;
    };
    assert.deepEqual([await create("192.0.2.1"), await create("192.0.2.2")], [200, 412]);
    assert.deepEqual(await ask(server.v4, "once.example.org"), ["192.0.2.1"]);
  });
});
