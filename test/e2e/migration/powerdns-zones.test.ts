// SPDX-License-Identifier: Apache-2.0
/** The life of a zone by the PowerDNS API: serials, disabled records, secondaries and keys. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { errorsOf } from "../../../src/base/common/faults.ts";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import type { TsigAlgorithm } from "../../../src/dns/protocol/tsig.ts";
import { exportFiles } from "../../../src/features/export/export.ts";
import { checkConfig } from "../../../src/reconciler/offline/check-config.ts";
import {
  createSite,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
} from "../../support/daemon.ts";
import { ask, frame, openStream } from "../../support/daemon-client.ts";
import {
  type Ask,
  clientOf,
  dynamicContent,
  KEY,
  poolOf,
  replace,
  rrsetsOf,
  SERVER,
} from "../../support/migration/powerdns-client.ts";
import { sendAll } from "../../support/migration/powerdns-requests.ts";
import { UPDATE_SECRET, updatedZone } from "../../support/zones/dynamic-zone.ts";

const ZONE = "/zones/a.test.";
const WWW = "www.a.test.";
const NEW = { kind: "Master", nameservers: ["ns.example.net."] };

interface World {
  readonly site: Site;
  readonly server: TestDaemon;
  readonly pdns: Ask;
  configure(more: object): Promise<void>;
}

test("zones can be managed through the PowerDNS API", async (t) => {
  const tokens = {
    tools: { role: "operate", sha256: hash("sha256", KEY) },
    other: { role: "operate", sha256: hash("sha256", "other") },
    admin: { role: "admin", sha256: hash("sha256", "admin") },
  };
  const sections = {
    node: { apiAccess: { tokens }, watch: false },
    keys: { own: { secret: UPDATE_SECRET } },
    signing: { edwards: { algorithm: "ed25519" }, hashed: { denial: "nsec3" } },
    zoneDefaults: { allowTransfer: ["127.0.0.1"] },
    zones: {},
  };
  const site = createSite(t, sections);
  const server = await startTestDaemon(site);
  const configure = async (more: object) => {
    // The search for the parents of signed zones stays on this server.
    const node = { ...sections.node, resolvers: [`127.0.0.1:${server.v4.port}`] };
    site.configure({ ...sections, node, ...more });
    const { status, text } = await server.api("/api/v1/reload", "POST");
    assert.equal(status, 200, text);
  };
  await configure({});
  const world = { site, server, pdns: clientOf(server.daemon.api[0]!), configure };
  for (const part of [records, wholeZones, signing, secondaries, tsigKeys]) await part(t, world);
});

const patch = (pdns: Ask, ...rrsets: readonly object[]) =>
  sendAll(pdns, [[204, `PATCH ${ZONE}`, { rrsets }]]);

/** Checks serials and disabled records through the PowerDNS API. */
async function records(t: TestContext, { server, pdns }: World): Promise<void> {
  await t.test("serials follow soa_edit_api", async () => {
    assert.match(
      `${(await pdns("POST /zones", { ...NEW, name: "b.test." })).body.serial}`,
      /^20\d{6}01$/,
    );
    const made = await pdns("POST /zones", {
      ...NEW,
      name: "a.test.",
      serial: 22,
      soa_edit_api: "",
    });
    assert.equal(made.body.serial, 22);
    await pdns(`PUT ${ZONE}`, { soa_edit_api: "DEFAULT" });
    await patch(pdns, replace(WWW, "A", "192.0.2.1"));
    assert.match((await ask(server.v4, "a.test", "SOA"))[0]!, / 20\d{6}01 /);
  });

  await t.test(
    "disabled records are kept and not served, in the order of their texts",
    async () => {
      const comments = ["ten", "nine"].map((content) => ({ account: "", content, modified_at: 5 }));
      const pair = (...flags: boolean[]) =>
        ["192.0.2.10", "192.0.2.9"].map((content, i) => ({ content, disabled: flags[i] }));
      const check = async (records: ReturnType<typeof pair>) => {
        const read = (await rrsetsOf(pdns, "a.test.")).get(`${WWW} A`);
        assert.deepEqual(read, { comments, name: WWW, records, ttl: 60, type: "A" });
        assert.deepEqual(
          await ask(server.v4, WWW),
          records.flatMap((one) => (one.disabled ? [] : one.content)),
        );
      };
      await patch(pdns, { ...replace(WWW, "A", "192.0.2.1"), comments });
      for (const records of [
        pair(true, false),
        pair(true, true),
        pair(false, false),
        pair(true, true),
      ]) {
        await patch(pdns, { ...replace(WWW, "A"), records });
        await check(records);
      }
      await server.api(`/api/v1/zones/a.test/records/${WWW}/A`, "PUT", {
        ttl: 60,
        data: ["192.0.2.9"],
      });
      await check(pair(true, false));
      const rrsets = [{ ...replace("a.test.", "NS"), records: [{ content: WWW, disabled: true }] }];
      await sendAll(pdns, [[422, `PATCH ${ZONE}`, { rrsets }]]);
    },
  );
}

/** Checks requests on whole zones: large changes, PUT, lists and metadata. */
async function wholeZones(t: TestContext, { server, pdns }: World): Promise<void> {
  await t.test("one plan may have more than a hundred dynamic records", async () => {
    const content = dynamicContent("A", { a: poolOf("192.0.2.7") }, [{ pool: "a" }]);
    await patch(
      pdns,
      ...Array.from({ length: 101 }, (_, i) => replace(`d${i}.a.test.`, "LUA", content)),
    );
    assert.deepEqual(await ask(server.v4, "d100.a.test"), ["192.0.2.7"]);
  });

  await t.test("the rrsets of a PUT replace all records", async () => {
    const rrsets = [
      replace("a.test.", "SOA", "ns.test. ops.test. 1 7200 1800 604800 60"),
      replace(WWW, "TXT", '"x"'),
    ];
    await sendAll(pdns, [
      [422, `PUT ${ZONE}`, { rrsets: rrsets.slice(1) }],
      [422, `PUT ${ZONE}`, { rrsets, account: "x".repeat(2000) }],
    ]);
    assert.deepEqual(await ask(server.v4, WWW, "TXT"), []);
    await sendAll(pdns, [[204, `PUT ${ZONE}`, { rrsets }]]);
    assert.deepEqual([...(await rrsetsOf(pdns, "a.test.")).keys()].sort(), [
      "a.test. SOA",
      `${WWW} TXT`,
    ]);
    assert.deepEqual(await ask(server.v4, "a.test", "NS"), NEW.nameservers);
  });

  await t.test("a list with dnssec=false lacks only the fields of signing", async () => {
    const [{ dnssec, edited_serial, ...others }] = (await pdns("GET /zones?zone=a.test.")).body;
    assert.deepEqual([dnssec, edited_serial], [false, others.serial]);
    assert.deepEqual((await pdns("GET /zones?zone=a.test.&dnssec=false")).body, [others]);
  });

  await t.test("AXFR-SOURCE is kept only where it would have no effect", async () => {
    const SOURCE = "/zones/c.test./metadata/AXFR-SOURCE";
    const source = { metadata: ["127.0.0.2"] };
    const secondary = { kind: "Slave", masters: [`127.0.0.1:${server.v4.port}`] };
    await sendAll(pdns, [
      [201, "POST /zones", { ...NEW, name: "c.test." }],
      [200, `PUT ${SOURCE}`, source],
      [422, "PUT /zones/c.test.", secondary],
    ]);
    assert.deepEqual((await pdns(`GET ${SOURCE}`)).body.metadata, source.metadata);
    await sendAll(pdns, [
      [204, `DELETE ${SOURCE}`],
      [204, "PUT /zones/c.test.", secondary],
      [422, `PUT ${SOURCE}`, source],
      [204, `DELETE ${SOURCE}`],
      [204, "DELETE /zones/c.test."],
    ]);
  });

  await t.test("/api/docs has the names that generated clients use", async () => {
    const { put } = (await pdns("GET /api/docs")).body.paths[
      "/servers/{server_id}/tsigkeys/{tsigkey_id}"
    ];
    const names = put.parameters.map(({ name }: { name: string }) => name);
    assert.equal(
      `${put.tags}.${put.operationId}(${names})`,
      "tsigkey.putTSIGKey(server_id,tsigkey_id,tsigkey)",
    );
  });
}

/** Checks that cryptokeys and nsec3param control the signing of a zone. */
async function signing(t: TestContext, { server, pdns }: World): Promise<void> {
  await t.test("the first cryptokey signs a zone, and deleting it starts unsigning", async () => {
    const KEYS = "/zones/b.test./cryptokeys";
    const wanted = { keytype: "ksk", active: true };
    for (const wrong of [{ algorithm: "ed448" }, { bits: 1024 }, { privatekey: "x" }]) {
      await sendAll(pdns, [[422, `POST ${KEYS}`, { ...wanted, ...wrong }]]);
    }
    const { status, body: key } = await pdns(`POST ${KEYS}`, { ...wanted, algorithm: "ED25519" });
    assert.deepEqual([status, key.keytype, key.algorithm], [201, "csk", "ED25519"]);
    await sendAll(pdns, [
      [422, `POST ${KEYS}`, wanted],
      [204, `PUT ${KEYS}/${key.id}`, { active: true }],
      [204, `DELETE ${KEYS}/${key.id}`],
      [404, `GET ${KEYS}/${key.id}`],
    ]);
    assert.equal((await pdns("GET /zones/b.test.")).body.dnssec, false);
    assert.deepEqual(await ask(server.v4, "b.test", "DNSKEY"), [key.dnskey]);
    assert.equal((await pdns(`POST ${KEYS}`, wanted)).body.id, key.id);
  });

  await t.test("nsec3param chooses the policy that differs only in its denial", async () => {
    const nsec3param = "1 0 0 -";
    await sendAll(pdns, [
      [201, "POST /zones", { ...NEW, name: "n1.test.", dnssec: true, nsec3param }],
      [201, "POST /zones", { ...NEW, name: "n2.test." }],
      [422, "PUT /zones/n2.test.", { nsec3param }],
      [201, "POST /zones/n2.test./cryptokeys", { keytype: "csk", active: true }],
      [422, "PUT /zones/n2.test.", { nsec3param: "1 0 1 ab" }],
      [
        201,
        "POST /zones",
        { ...NEW, name: "n3.test.", azimuth: { settings: { dnssec: "edwards" } } },
      ],
      [422, "PUT /zones/n3.test.", { nsec3param }],
    ]);
    const keys = (await pdns("GET /zones/n2.test./cryptokeys")).body;
    await sendAll(pdns, [[204, "PUT /zones/n2.test.", { nsec3param }]]);
    for (const name of ["n1.test.", "n2.test."]) {
      assert.equal((await pdns(`GET /zones/${name}`)).body.nsec3param, nsec3param);
      await until(
        "it has NSEC3",
        async () => (await ask(server.v4, name, "NSEC3PARAM")).length > 0,
      );
    }
    assert.deepEqual((await pdns("GET /zones/n2.test./cryptokeys")).body, keys);
  });

  await t.test(
    "a secondary becomes a primary only with records, and unsigned only on request",
    async (t) => {
      const other = await startTestDaemon(
        createSite(t, { node: { requireForce: true }, zones: {} }),
      );
      const theirs = clientOf(other.daemon.api[0]!);
      const masters = [`127.0.0.1:${server.v4.port}`];
      for (const name of ["b.test.", "none.test."])
        await theirs("POST /zones", { name, kind: "Slave", masters });
      await until(
        "it is transferred",
        async () => (await ask(other.v4, "b.test", "DNSKEY")).length > 0,
      );
      assert.match(
        (await theirs("PUT /zones/none.test.", { kind: "Native" })).body.error,
        /no records/,
      );
      assert.match(
        (await theirs("PUT /zones/b.test.", { kind: "Native" })).body.error,
        /dropSignatures/,
      );
      await sendAll(theirs, [
        [204, "PUT /zones/b.test.", { kind: "Native", dropSignatures: true }],
      ]);
      assert.deepEqual(await ask(other.v4, "b.test", "NS"), NEW.nameservers);
      assert.deepEqual(await ask(other.v4, "b.test", "DNSKEY"), []);
    },
  );
}

async function secondaries(t: TestContext, { server, pdns, configure }: World): Promise<void> {
  const transfers = async (last: number): Promise<boolean> => {
    const stream = await openStream(server.v4, `127.0.0.${last}`);
    stream.socket.write(frame({ name: "a.test.", type: "AXFR" }));
    const [message] = await stream.got(1);
    stream.socket.destroy();
    return message!.rcode === Rcode.NOERROR;
  };
  const allowed = () => Promise.all([1, 2, 3].map(transfers));
  await t.test(
    "a partner is added to the secondaries of all zones, also to later ones",
    async () => {
      await sendAll(pdns, [[204, `PUT ${ZONE}`, { master_tsig_key_ids: ["own."] }]]);
      assert.deepEqual(await allowed(), [true, false, false]);
      const metadata = ["127.0.0.2"];
      assert.deepEqual(
        (await pdns(`PUT ${ZONE}/metadata/ALLOW-AXFR-FROM`, { metadata })).body.metadata,
        metadata,
      );
      await until("the partner may", () => transfers(2));
      assert.deepEqual(await allowed(), [true, true, false]);
      await configure({ zoneDefaults: { allowTransfer: ["127.0.0.3"] } });
      await until("the new secondary may", () => transfers(3));
      assert.deepEqual(await allowed(), [false, true, true]);
    },
  );
}

async function updates(
  { v4 }: TestDaemon,
  secret: string,
  algorithm: TsigAlgorithm = "hmac-sha256",
): Promise<boolean> {
  const key = { name: nameFromText("dhcp.")!, algorithm, secret: Buffer.from(secret, "base64") };
  return (await updatedZone(v4, "a.test.", key).update("pc 60 A 192.0.2.8")) === Rcode.NOERROR;
}

/** Checks that TSIG keys can be used, changed, read and exported through the PowerDNS API. */
async function tsigKeys(t: TestContext, { site, server, pdns, configure }: World): Promise<void> {
  const { key: secret } = (await pdns("POST /tsigkeys", { name: "dhcp", algorithm: "hmac-sha256" }))
    .body;
  const set = (kind: string, ...metadata: string[]) =>
    sendAll(pdns, [[200, `PUT ${ZONE}/metadata/${kind}`, { metadata }]]);

  await t.test(
    "a TSIG key works only from the allowed networks, and cannot be deleted while in use",
    async () => {
      await set("ALLOW-DNSUPDATE-FROM", "192.0.2.0/24");
      await set("TSIG-ALLOW-DNSUPDATE", "dhcp");
      assert.equal(await updates(server, secret), false);
      await set("ALLOW-DNSUPDATE-FROM", "127.0.0.1");
      await until("it may update", () => updates(server, secret));
      await sendAll(pdns, [
        [422, "DELETE /tsigkeys/dhcp."],
        [422, "PUT /tsigkeys/dhcp.", { name: "other" }],
        [422, "PUT /tsigkeys/own.", { key: secret }],
        [409, "POST /tsigkeys", { name: "own", algorithm: "hmac-sha256" }],
      ]);
    },
  );

  await t.test("a key may have an older algorithm, and then works with no other", async () => {
    for (const algorithm of ["hmac-md5", "hmac-sha1", "hmac-sha256"] as const) {
      await sendAll(pdns, [[200, "PUT /tsigkeys/dhcp.", { algorithm }]]);
      await until(`${algorithm} works`, () => updates(server, secret, algorithm));
      assert.equal(await updates(server, secret, "hmac-md5"), algorithm === "hmac-md5");
    }
  });

  await t.test(
    "G1: only an admin and its setter can read a secret, and nobody that of a key from the files",
    async () => {
      const admin = clientOf(server.daemon.api[0]!, "admin");
      const other = clientOf(server.daemon.api[0]!, "other");
      const read = async (client: Ask, line = "GET /tsigkeys/dhcp.", sent?: object) => {
        const { status, body } = await client(line, sent);
        return status === 200 ? body.key : status;
      };
      assert.equal(await read(admin, "GET /tsigkeys/own."), 403);
      assert.equal(await read(admin, "GET /tsigkeys/own.?algorithm=hmac-sha256"), "");
      assert.equal(await read(other, "GET /tsigkeys/dhcp.?algorithm=hmac-sha256"), "");
      assert.equal(await read(other, "PUT /tsigkeys/dhcp.", {}), "");
      const readByAll = () => Promise.all([admin, pdns, other].map((client) => read(client)));
      assert.deepEqual(await readByAll(), [secret, secret, 403]);
      await read(other, "PUT /tsigkeys/dhcp.", { key: UPDATE_SECRET });
      assert.deepEqual(await readByAll(), [UPDATE_SECRET, 403, UPDATE_SECRET]);

      // All clients of `loopbackRole` are alike, so none counts as the setter.
      const made = { name: "local", algorithm: "hmac-sha256" };
      assert.equal((await server.api(`${SERVER}/tsigkeys`, "POST", made)).status, 201);
      assert.equal((await server.api(`${SERVER}/tsigkeys/local.`)).status, 403);

      const addToken = async () => {
        const { body } = await admin("POST /api/v1/tokens", { name: "ci", role: "operate" });
        return clientOf(server.daemon.api[0]!, body.token);
      };
      const first = await addToken();
      await read(first, "PUT /tsigkeys/dhcp.", { key: secret });
      assert.equal(await read(first), secret);
      await sendAll(admin, [[200, "DELETE /api/v1/tokens/ci"]]);
      const namesake = await addToken();
      assert.equal(await read(namesake), 403);
      assert.equal(await read(namesake, "PUT /tsigkeys/dhcp.", {}), "");

      await sendAll(pdns, [
        [200, "PUT /tsigkeys/dhcp.", { key: secret }],
        [400, "PUT /tsigkeys/dhcp.", `{"key": '${secret}'}`],
      ]);
      const texts = (await admin("GET /api/v1/audit")).text + (await admin("GET /tsigkeys")).text;
      assert.ok(texts.includes("changeTsigKey") && !texts.includes(secret.slice(0, 8)));
    },
  );

  await t.test(
    "an exported key can still be changed by API, and the change survives a restart",
    async () => {
      exportFiles(site.configFile, site.path("out"), false);
      const { keys, zones } = parse(readFileSync(site.path("out/azimuth.yaml"), "utf8"));
      assert.deepEqual(keys.dhcp, { name: "dhcp.", fromApi: true });
      assert.deepEqual(zones["a.test"].allowTransfer.slice(1), ["127.0.0.2", "+defaults"]);
      const { faults } = await checkConfig(site.path("out/azimuth.yaml"));
      assert.deepEqual(errorsOf(faults), []);
      await configure({ keys });
      await sendAll(pdns, [[200, "PUT /tsigkeys/dhcp.", { key: UPDATE_SECRET }]]);
      await until("the new secret works", () => updates(server, UPDATE_SECRET));
      assert.equal(await updates(server, secret), false);
      await server.stop();
      const again = await startTestDaemon(site);
      await until("it works again", () => updates(again, UPDATE_SECRET));
    },
  );
}
