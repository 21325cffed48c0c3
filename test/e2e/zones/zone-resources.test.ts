// SPDX-License-Identifier: Apache-2.0
/** Zones that are made, changed and deleted by API, beside those of the files. */
import assert from "node:assert/strict";
import { request } from "node:http";
import { test } from "node:test";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { openStoreReader } from "../../../src/state/store/reader.ts";
import { listSavedApiZones } from "../../../src/state/store/saved-zones.ts";
import {
  createSite,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import { requesterOf, tokensOf } from "../../support/limited.ts";
import { runVerb } from "../../support/verbs.ts";

const ZONES = "/api/v1/zones";
const zoneTemplate = { nameservers: ["ns1.example.net"], contact: "dns.admin@example.net" };
const a = (name: string, address: string) => ({ name, type: "A", data: [address] });

async function isRefused({ v4 }: TestDaemon, name: string): Promise<boolean> {
  return (await askUdp(v4, { name, type: "SOA" })).message.rcode === Rcode.REFUSED;
}

test("zones can be created, changed and deleted by API", async (t) => {
  const secret = Buffer.alloc(32, 1).toString("base64");
  const tokens = tokensOf({ tenant: [{ zones: ["*.tenant.example"], manage: true }] });
  const base = {
    node: { apiAccess: { tokens } },
    zoneTemplate,
    keys: { k1: { secret } },
    zones: {},
  };
  const site = createSite(t, base);
  let server = await startTestDaemon(site);
  const create = (body: object, query = "") => server.api(ZONES + query, "POST", body);
  const run = (line: string, ...more: string[]) =>
    runVerb(site, ...line.split(" "), ...more, "--socket", site.socket);
  const configure = async (sections: object): Promise<void> => {
    site.configure({ ...base, ...sections });
    const reload = await server.api("/api/v1/reload", "POST");
    assert.equal(reload.status, 200, reload.text);
  };

  await t.test("a server without zones takes one, and makes its SOA and NS", async () => {
    assert.equal((await server.api("/readyz")).status, 200);
    const body = { zone: "One.example", records: [a("www.one.example", "192.0.2.1")] };
    const dry = await create(body, "?dryRun=true");
    assert.deepEqual([dry.status, dry.body.serial], [200, 1]);
    assert.ok(await isRefused(server, "one.example"));
    const made = await create(body);
    assert.deepEqual([made.status, made.headers.location], [201, `${ZONES}/one.example.`]);
    assert.deepEqual(await ask(server.v4, "www.one.example"), ["192.0.2.1"]);
    assert.deepEqual(await ask(server.v4, "one.example", "NS"), ["ns1.example.net."]);
    const soa = "ns1.example.net. dns\\.admin.example.net. 1 14400 3600 604800 300";
    assert.deepEqual(await ask(server.v4, "one.example", "SOA"), [soa]);
    assert.equal((await server.api(`${ZONES}/one.example`)).body.origin, "api");
    const { body: audit } = await server.api("/api/v1/audit");
    const entries = audit.map(({ operation, parameters }) => [operation, parameters.zone]);
    assert.deepEqual(entries, [["createZone", "One.example"]]);
  });

  await t.test("of two clients that create one zone, one is refused", async () => {
    const both = await Promise.all([1, 2].map(() => create({ zone: "two.example" })));
    assert.deepEqual(both.map(({ status }) => status).sort(), [201, 409]);
    const headers = { "content-type": "application/json", "if-none-match": "*" };
    const status = await new Promise((resolve) => {
      const to = { socketPath: site.socket, method: "POST", path: ZONES, headers };
      request(to, (reply) => resolve(reply.resume().statusCode)).end('{"zone": "two.example"}');
    });
    assert.equal(status, 412);
  });

  await t.test("a refusal names the field, and creates nothing", async () => {
    const alias = { name: "a.bad.example", type: "CNAME", data: ["b.example."] };
    for (const [body, status, field, detail] of [
      [{ zone: "bücher.example" }, 400, "zone", /xn--bcher-kva/],
      [{ records: [a("a.bad.example", "192.0.2")] }, 400, "records.0.data.0", /./],
      [{ records: [a("a.other.example", "192.0.2.1")] }, 400, "records.0.name", /not in the zone/],
      [{ records: [alias, a("a.bad.example", "192.0.2.1")] }, 422, "records", /CNAME/],
      [{ text: "$TTL 60\na A 192.0.2\n" }, 422, "text", /^line 2: /],
      [{ text: "$INCLUDE other.zone\n" }, 422, "text", /not possible/],
      [{ text: "$TTL 60\n$GENERATE 1-60000 h$ A 192.0.2.1\n" }, 422, "text", /records/],
      [
        { text: "a 60 A 192.0.2.1\n", settings: { primaries: ["127.0.0.1:1"] } },
        422,
        "text",
        /primaries/,
      ],
      [{ settings: { notify: ["nobody"] } }, 422, "settings.notify.0", /no remote/],
      [{ settings: { allowUpdate: ["any"] } }, 422, "settings.allowUpdate.0", /no key/],
      [{ settings: { key: "k2" } }, 422, "settings.key", /k1/],
      [{ settings: { file: "zone" } }, 400, "settings.file", /no such/],
    ] as const) {
      const reply = await create({ zone: "bad.example", ...body });
      assert.deepEqual([reply.status, reply.body.errors?.[0].field], [status, field], reply.text);
      assert.match(reply.body.errors[0].detail, detail);
    }
    assert.ok(await isRefused(server, "bad.example"));
  });

  await t.test("settings are changed under their own ETag", async () => {
    const path = `${ZONES}/one.example/settings`;
    const { etag } = (await server.api(path)).headers;
    const settings = { allowTransfer: ["127.0.0.1"] };
    const put = await server.api(path, "PUT", { settings, attributes: { account: "ops" } }, etag);
    assert.equal(put.status, 200, put.text);
    assert.equal((await server.api(path, "PUT", { settings: {} }, etag)).status, 412);
    await server.api(`${path}?dryRun=true`, "PUT", { settings: {} });
    assert.equal((await server.api(path)).headers.etag, put.headers.etag);
    assert.equal((await run("zone set one.example --allow-update key:k1")).code, 0);
    const { body } = await server.api(path);
    assert.deepEqual(body.settings, { ...settings, allowUpdate: [{ key: "k1", tls: false }] });
    assert.deepEqual(body.attributes, { account: "ops" });
    const unset = await run("zone set one.example --unset allowUpdate");
    assert.doesNotMatch(unset.out, /allowUpdate/);
    assert.match((await run("zone settings one.example")).out, /^allowTransfer +\["127.0.0.1"\]$/m);
  });

  await t.test("single records can be changed by command", async () => {
    const codeAndOut = async (line: string, ...more: string[]) => {
      const { code, out, err } = await run(line, ...more);
      return [code, out + err];
    };
    const served = (serial: number) => [0, `one.example. is served with serial ${serial}.\n`];
    assert.deepEqual(
      await codeAndOut("record set one.example m A 192.0.2.1 192.0.2.2 --ttl 30"),
      served(2),
    );
    await Promise.all(
      [3, 4].map((i) => run(`record add one.example m.one.example A 192.0.2.${i}`)),
    );
    assert.deepEqual(await codeAndOut("record remove one.example m A 192.0.2.1"), served(5));
    const left = [2, 3, 4].map((i) => `192.0.2.${i}\n`).join("");
    assert.deepEqual(await codeAndOut("record get one.example m A"), [0, left]);
    const dry = await run("record add one.example m A 192.0.2.5 --dry-run");
    assert.match(dry.out, /^\+ m\.one\.example\. 30 IN A 192\.0\.2\.5\nThis was a dry run/);
    assert.deepEqual(await codeAndOut("record set one.example @ TXT", "v=spf1 -all"), served(6));
    const txt = 'one.example. 3600 IN TXT "v=spf1 -all"\n';
    assert.deepEqual(await codeAndOut("record list one.example --type TXT"), [0, txt]);
    const ended = `${served(7)[1]}warning: m.one.example.: no records are left\n`;
    assert.deepEqual(await codeAndOut("record remove one.example m A"), [0, ended]);
    for (const [line, code] of [
      ["get one.example m A", 1],
      ["remove one.example m A", 1],
      ["remove one.example www A 192.0.2.9", 1],
      ["add one.example www A 192.0.2.1", 0],
      ["add one.example www A 192.0.2", 1],
      ["add one.example c CNAME www.one.example.", 1],
      ["remove one.example @ NS", 1],
      ["list none.example", 1],
      ["set one.example www A", 2],
    ] as const) {
      assert.equal((await run(`record ${line}`)).code, code, line);
    }
    assert.equal((await server.api(`${ZONES}/one.example`)).body.serial, 7);
  });

  await t.test("a zone that is made again has no old records, and a higher serial", async () => {
    assert.equal(
      (await server.api(`${ZONES}/one.example`, "DELETE", undefined, '"6"')).status,
      412,
    );
    assert.equal((await run("zone remove one.example --dry-run")).code, 0);
    assert.deepEqual(await ask(server.v4, "www.one.example"), ["192.0.2.1"]);
    assert.equal((await run("zone remove one.example")).out, "one.example. is deleted.\n");
    assert.ok(await isRefused(server, "one.example"));
    assert.equal((await run("zone remove one.example")).code, 1);
    site.write("one", zoneText(3, "$GENERATE 1-1500 h$ A 192.0.2.7"));
    const again = await run("zone add one.example --file one --allow-transfer 127.0.0.1");
    assert.equal(again.out, "one.example. is served with serial 8.\n", again.err);
    assert.deepEqual(await ask(server.v4, "www.one.example"), []);
    assert.equal((await run("record list one.example")).out.split("\n").length, 1504);
  });

  await t.test(
    "a secondary of a primary given by address syncs, can be promoted, and leaves no copy",
    async () => {
      const other = createSite(t, { zones: {} });
      const second = await startTestDaemon(other);
      const settings = { primaries: [`127.0.0.1:${server.v4.port}`] };
      const made = await second.api(ZONES, "POST", { zone: "one.example", settings });
      assert.deepEqual([made.status, made.body.role], [201, "secondary"], made.text);
      assert.equal(await isRefused(second, "one.example"), false);
      const has = async (name: string) => (await ask(second.v4, name)).length > 0;
      await until("the zone is transferred", () => has("h1.one.example"));
      await run(`zone set one.example --notify 127.0.0.1:${second.v4.port}`);
      await run("record set one.example new A 192.0.2.8");
      await until("a NOTIFY has come", () => has("new.one.example"));
      await run("zone set one.example --unset notify");
      const own = await second.api(`${ZONES}/one.example/settings`, "PUT", { settings: {} });
      assert.deepEqual([own.body.role, own.body.serial], ["primary", 10], own.text);
      assert.ok(await has("new.one.example"));
      await until(
        "the copy is removed",
        () => listSavedApiZones(other.path("state/zones")).length === 0,
      );
      const bare = await second.api(ZONES, "POST", { zone: "bare.example" });
      assert.deepEqual([bare.status, bare.body.errors[0].field], [422, "nameservers"]);
      await second.stop();
    },
  );

  await t.test("a limited token makes and deletes its own zones, and no others", async () => {
    const tenant = requesterOf(server, "tenant");
    for (const [method, path, body, status] of [
      ["POST", "", { zone: "a.tenant.example" }, 201],
      ["POST", "", { zone: "other.example" }, 403],
      ["GET", "/two.example/settings", undefined, 403],
      ["PUT", "/two.example/settings", { settings: {} }, 403],
      ["POST", "/two.example/records/two.example/TXT/add", { data: ["x"] }, 403],
      ["DELETE", "/two.example", undefined, 403],
      ["DELETE", "/a.tenant.example", undefined, 200],
    ] as const) {
      assert.equal((await tenant(method, ZONES + path, body)).status, status, `${method} ${path}`);
    }
  });

  await t.test("steered names are deleted with their zone", async () => {
    const steering = {
      pops: { fra: { latitude: 50.11, longitude: 8.68, country: "DE" } },
      pools: { web: { endpoints: { one: { pop: "fra", v4: "192.0.2.80" } } } },
      maps: { world: { default: "EU" } },
      policies: { near: { pool: "web" } },
    };
    await configure(steering);
    await create({ zone: "cdn.example" });
    const name = "/api/v1/resources/names/www.cdn.example";
    const steered = await server.api(name, "PUT", { value: { policy: "near" } });
    assert.deepEqual(await ask(server.v4, "www.cdn.example"), ["192.0.2.80"], steered.text);
    await server.api(`${ZONES}/cdn.example`, "DELETE");
    await create({ zone: "cdn.example" });
    assert.deepEqual(await ask(server.v4, "www.cdn.example"), []);
    await server.api(`${ZONES}/cdn.example`, "DELETE");
  });

  await t.test(
    "API zones are served and can be changed after the control thread dies",
    async () => {
      await server.daemon.threads.get("control")!.terminate();
      const isMade = async () => (await create({ zone: "three.example" })).status === 201;
      await until("a zone is made", isMade);
      assert.deepEqual(await ask(server.v4, "h7.one.example"), ["192.0.2.7"]);
      assert.equal((await server.api(`${ZONES}/three.example`, "DELETE")).status, 200);
    },
  );

  await t.test("API zones do not hide that a changed file removes all of its zones", async () => {
    site.write("file", zoneText(1));
    await configure({ zones: { "file.example": { file: "file" } } });
    const path = `${ZONES}/file.example`;
    assert.match(
      (await server.api(path, "DELETE")).body.detail,
      /comes from the configuration: remove it in section zones of \/.*azimuth\.yaml/,
    );
    assert.equal((await run("zone set file.example --notify 127.0.0.1:1")).code, 1);
    const marked = await server.api(`${path}/settings`, "POST", { attributes: { kind: "Native" } });
    assert.deepEqual([marked.body.origin, marked.body.attributes], ["file", { kind: "Native" }]);
    site.configure(base);
    const faults = async () => (await server.api("/api/v1/status")).body.faults.join();
    await until("the change is refused", async () =>
      /1 of 1 zones would be removed/.test(await faults()),
    );
    await configure({});
    assert.ok(await isRefused(server, "file.example"));
  });

  await t.test("API zones are served after a restart with a refused configuration", async () => {
    await server.stop();
    site.configure({ ...base, pools: 7 });
    server = await startTestDaemon(site);
    const put = () => run("record set two.example www A 192.0.2.2");
    await until("a change is served", async () => (await put()).code === 0);
    assert.deepEqual(await ask(server.v4, "h7.one.example"), ["192.0.2.7"]);
    const { body } = await server.api(ZONES);
    assert.deepEqual(
      body.map(({ zone }) => zone),
      ["one.example.", "two.example."],
    );
  });

  await t.test(
    "the files take over an API zone once its file loads, and its other records are kept",
    async () => {
      const origin = async () => (await server.api(`${ZONES}/two.example`)).body.origin;
      site.configure({ ...base, zones: { "two.example": { file: "missing" } } });
      await server.api("/api/v1/reload", "POST");
      assert.equal(await origin(), "file");
      await configure({});
      assert.equal(await origin(), "api");
      assert.deepEqual(await ask(server.v4, "www.two.example"), ["192.0.2.2"]);
      site.write("two", zoneText(1, "mail A 192.0.2.25"));
      await configure({ zones: { "two.example": { file: "two" } } });
      assert.deepEqual(await ask(server.v4, "mail.two.example"), ["192.0.2.25"]);
      assert.deepEqual(await ask(server.v4, "www.two.example"), ["192.0.2.2"]);
      assert.deepEqual(await ask(server.v4, "two.example", "NS"), ["ns1.two.example."]);
      assert.ok((await server.api(`${ZONES}/two.example`)).body.serial > 2);
      const store = openStoreReader(site.path("state"));
      await until("its settings are gone", () =>
        /"settings":null/.test(Buffer.from(store.list("zones", "two.")[0].value)),
      );
      store.close();
      await configure({ zones: { "other.example": { file: "two" } } });
      assert.ok(await isRefused(server, "two.example"));
      await configure({});
      assert.equal(await origin(), "api", "these files have never had the zone");
      assert.deepEqual(await ask(server.v4, "www.two.example"), ["192.0.2.2"]);
    },
  );
});

test("an empty file makes no zone", async (t) => {
  const site = createSite(t, { zones: {} });
  site.write("empty", "\n");
  const { code, err } = await runVerb(site, "zone", "add", "new.example", "--file", "empty");
  assert.deepEqual([code, /empty is empty/.test(err)], [1, true]);
});

test("a setting warns of a key that has no secret", async (t) => {
  const site = createSite(t, { zoneTemplate, keys: { dhcp: { fromApi: true } }, zones: {} });
  const server = await startTestDaemon(site);
  const settings = { allowUpdate: [{ key: "dhcp" }] };
  const { status, body } = await server.api(ZONES, "POST", { zone: "shop.test", settings });
  assert.equal(status, 201);
  assert.match(body.warnings.join(), /key dhcp can fail, because the API has no such key/);
});
