// SPDX-License-Identifier: Apache-2.0
/**
 * The requests of clients that the tests cannot run, as their sources make them, and what each needs
 * of the replies. test/slow/migration/powerdns.test.ts plays them against the real PowerDNS too.
 */
import assert from "node:assert/strict";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { ask } from "../daemon-client.ts";
import { type Ask, remove, replace, rrsetsOf } from "./powerdns-client.ts";
import { sendAll } from "./powerdns-requests.ts";

type Scene = (pdns: Ask, dns: BoundAddress) => Promise<void>;

const NS = ["ns1.example.net."];
const create = (pdns: Ask, name: string) =>
  sendAll(pdns, [[201, "POST /zones", { name, kind: "Master", nameservers: NS }]]);
const contentsOf = async (pdns: Ask, zone: string, key: string) =>
  (await rrsetsOf(pdns, zone)).get(key)?.records.map(({ content }) => content);

/** Its library has enumerations for `kind` and `soa_edit_api`, and sends null for missing lists. */
const dnscontrol: Scene = async (pdns, dns) => {
  const name = "dnscontrol.test.";
  const patch = (...rrsets: readonly object[]) =>
    [204, `PATCH /zones/${name}`, { name: "", type: "Zone", rrsets, nameservers: [] }] as const;
  const set = (label: string, type: string, content: string) => {
    const records = [{ content, disabled: false }];
    return { name: label + name, type, ttl: 300, changetype: "REPLACE", records, comments: null };
  };
  const gone = { name: `www.${name}`, type: "A", ttl: 0, changetype: "DELETE", records: null };
  const https = "1 . alpn=h2,h3 ipv4hint=auto";
  await sendAll(pdns, [
    [404, `GET /zones/${name}`],
    [201, "POST /zones", { name, type: "Zone", kind: "Native", nameservers: NS }],
    patch(set("www.", "A", "192.0.2.1"), set("", "A", "192.0.2.2"), set("", "HTTPS", https)),
    patch(set("old.", "HTTPS", https)),
    patch(set("old.", "HTTPS", "1 . alpn=h2")),
    patch({ ...gone, comments: null }),
    patch(set("www.", "CNAME", name), set("", "SOA", `${NS[0]} ops.${name} 0 3600 600 604800 60`)),
  ]);
  const { body } = await pdns(`GET /zones/${name}`);
  assert.deepEqual([body.kind, body.soa_edit_api, body.soa_edit], ["Native", "DEFAULT", ""]);
  assert.deepEqual(await contentsOf(pdns, name, `${name} HTTPS`), [https]);
  assert.deepEqual(await ask(dns, `www.${name}`, "CNAME"), [name]);
  const refused = await pdns(`PATCH /zones/${name}`, { rrsets: [set("", "A", "x")] });
  assert.equal(refused.headers["content-type"], "application/json");
};

/** It sends all fields of its structures, and compares what it reads with its state. */
const terraform: Scene = async (pdns, dns) => {
  const name = "terraform.test.";
  const empty = { id: "", url: "", dnsssec: false, serial: 0, account: "admin", soa_edit_api: "" };
  const www = { name: `www.${name}`, type: "AAAA" };
  const records = [{ ...www, content: "2001:db8::1", ttl: 60, disabled: false, "set-ptr": false }];
  await sendAll(pdns, [
    [200, "GET /api/v1/servers"],
    [201, "POST /zones", { ...empty, name, kind: "Native", nameservers: NS }],
    [
      204,
      `PATCH /zones/${name}`,
      { rrsets: [{ ...www, changetype: "REPLACE", ttl: 60, records }] },
    ],
    [204, `PUT /zones/${name}`, { name, kind: "Master", soa_edit_api: "EPOCH", account: "ops" }],
    [
      201,
      "POST /zones",
      { ...empty, name: `copy.${name}`, kind: "Slave", masters: ["127.0.0.1:1"] },
    ],
  ]);
  const { body } = await pdns(`GET /zones/${name}`);
  assert.deepEqual([body.kind, body.account, body.soa_edit_api], ["Master", "ops", "EPOCH"]);
  assert.deepEqual(await contentsOf(pdns, name, `${name} NS`), NS);
  assert.deepEqual(await ask(dns, www.name, "AAAA"), ["2001:db8::1"]);
  const copy = (await pdns(`GET /zones/copy.${name}`)).body;
  assert.deepEqual([copy.kind, copy.masters], ["Slave", ["127.0.0.1:1"]]);
  await sendAll(pdns, [
    [204, `PUT /zones/copy.${name}`, { name: `copy.${name}`, kind: "Slave", account: "" }],
    [204, `PATCH /zones/${name}`, { rrsets: [{ ...www, changetype: "DELETE", ttl: 0 }] }],
    // Records that are resources of their own go before their zone, and before each replacement.
    [204, `PATCH /zones/${name}`, { rrsets: [remove(name, "NS")] }],
    [204, `PATCH /zones/${name}`, { rrsets: [replace(name, "NS", "ns2.example.net.")] }],
    [204, `PATCH /zones/${name}`, { rrsets: [replace(name, "NS")] }],
    [204, `PATCH /zones/${name}`, { rrsets: [remove(name, "SOA")] }],
    [204, `DELETE /zones/${name}`],
    [204, `DELETE /zones/copy.${name}`],
  ]);
};

/**
 * Version 2 of the provider creates a zone without name servers, and refuses to create an RRset
 * that is listed. It takes a generated secret from a later GET.
 */
const terraform2: Scene = async (pdns, dns) => {
  const name = "terraform2.test.";
  const key = "/tsigkeys/terraform2.?algorithm=hmac-sha256";
  const made = await pdns("POST /tsigkeys", { name: "terraform2", algorithm: "hmac-sha256" });
  assert.match(made.body.key, /^.{44,}$/);
  assert.equal((await pdns(`GET ${key}`)).body.key, made.body.key);

  const empty = { id: "", url: "", dnssec: false, serial: 0, account: "admin" };
  const zone = { ...empty, name, kind: "Master", master_tsig_key_ids: [made.body.id] };
  await sendAll(pdns, [[201, "POST /zones", zone]]);

  const listed = () => contentsOf(pdns, `${name}?rrsets=true`, `${name} NS`);
  const patch = (rrset: object) =>
    sendAll(pdns, [[204, `PATCH /zones/${name}`, { rrsets: [{ name, type: "NS", ...rrset }] }]]);
  // The second round is that of `-replace`.
  for (const content of [...NS, ...NS]) {
    assert.equal(await listed(), undefined);
    const records = [{ name, type: "NS", content, ttl: 3600, disabled: false, "set-ptr": false }];
    await patch({ changetype: "REPLACE", ttl: 3600, records });
    assert.deepEqual(await listed(), [content]);
    assert.deepEqual(await ask(dns, name, "NS"), [content]);
    await patch({ changetype: "DELETE", ttl: 0 });
  }
  await sendAll(pdns, [
    [204, `DELETE /zones/${name}`],
    [204, `DELETE ${key}`],
  ]);
};

/** It sends the entry of the list of zones back, with the RRsets in it. */
const externalDns: Scene = async (pdns, dns) => {
  await create(pdns, "k8s.test.");
  const zones: readonly { name: string; id: string }[] = (await pdns("GET /zones")).body;
  const zone = zones.find(({ name }) => name === "k8s.test.")!;
  const owner = '"heritage=external-dns,external-dns/owner=default"';
  const sets = [
    { name: "app.k8s.test.", type: "A", records: [{ content: "192.0.2.1", disabled: false }] },
    { name: "a-app.k8s.test.", type: "TXT", records: [{ content: owner, disabled: false }] },
  ];
  const patch = (more: object) => {
    const rrsets = sets.map((one) => ({ ...one, ...more }));
    return sendAll(pdns, [[204, `PATCH /zones/${zone.id}`, { ...zone, rrsets }]]);
  };
  await patch({ changetype: "REPLACE", ttl: 300 });
  assert.deepEqual(await contentsOf(pdns, zone.id, "a-app.k8s.test. TXT"), [owner]);
  assert.deepEqual(await ask(dns, "app.k8s.test"), ["192.0.2.1"]);
  await patch({ changetype: "DELETE" });
  assert.deepEqual(await ask(dns, "app.k8s.test"), []);
};

/** It finds names in the text of replies, and its NOTIFY has the media type of a form. */
const acmeSh: Scene = async (pdns) => {
  await create(pdns, "sh.test.");
  const name = "_acme-challenge.sh.test.";
  const compact = async (path: string) => (await pdns(`GET ${path}`)).text.replaceAll('": ', '":');
  assert.ok((await compact("/zones")).includes('"name":"sh.test."'));
  const records = ["one", "two"].map((value) => ({ content: `"${value}"`, disabled: false }));
  const rrsets = [{ changetype: "REPLACE", name, type: "TXT", ttl: 60, records }];
  await sendAll(pdns, [[204, "PATCH /zones/sh.test.", { rrsets }]]);
  const [found = ""] =
    /"name":"_acme-challenge.sh.test[^\]]*}/.exec(await compact("/zones/sh.test.")) ?? [];
  assert.equal(found.match(/content":"\\"(?:one|two)/g)?.length, 2);
  const form = { "content-type": "application/x-www-form-urlencoded" };
  assert.equal((await pdns("PUT /zones/sh.test./notify", "", form)).status, 200);
};

/** Its webhook adds to the records that it has read, and cleans up by a REPLACE without records. */
const certManager: Scene = async (pdns, dns) => {
  await create(pdns, "cm.test.");
  const name = "_acme-challenge.cm.test.";
  const read = async () => (await rrsetsOf(pdns, "cm.test.")).get(`${name} TXT`)?.records ?? [];
  const write = (records: readonly object[]) => {
    const rrsets = [{ name, type: "TXT", ttl: 120, changetype: "REPLACE", records }];
    return sendAll(pdns, [[204, "PATCH /zones/cm.test.", { rrsets }]]);
  };
  assert.deepEqual(await read(), []);
  await write([{ content: '"one"', disabled: false }]);
  await write([...(await read()), { content: '"two"', disabled: false }]);
  assert.deepEqual(await ask(dns, name, "TXT"), ['"one"', '"two"']);
  await write([]);
  assert.deepEqual(await read(), []);
};

/** Each request has a media type with a charset, and zones have no final dot. */
const proxmox: Scene = async (plain, dns) => {
  const type = { "content-type": "application/json; charset=UTF-8" };
  const pdns: Ask = (line, body) => plain(line, body, type);
  await create(pdns, "pve.test.");
  await create(pdns, "10.in-addr.arpa.");
  const vm = { name: "vm.pve.test.", type: "A" };
  const back = { name: "5.0.0.10.in-addr.arpa.", type: "PTR" };
  const put = (set: object, content: string) => {
    const records = [{ ...set, content, disabled: false }];
    return { rrsets: [{ ...set, ttl: "14400", changetype: "REPLACE", records }] };
  };
  await sendAll(pdns, [
    [200, "GET "],
    [200, "GET /zones/pve.test?rrsets=false"],
    [204, "PATCH /zones/pve.test", put(vm, "10.0.0.5")],
    [204, "PATCH /zones/10.in-addr.arpa.", put(back, vm.name)],
  ]);
  assert.deepEqual(await contentsOf(pdns, "pve.test", "vm.pve.test. A"), ["10.0.0.5"]);
  assert.deepEqual(await ask(dns, back.name, "PTR"), [vm.name]);
  const rrsets = [{ ...vm, changetype: "DELETE", records: [] }];
  await sendAll(pdns, [[204, "PATCH /zones/pve.test", { rrsets }]]);
  assert.deepEqual(await ask(dns, vm.name), []);
};

export const clientScenes: Readonly<Record<string, Scene>> = {
  DNSControl: dnscontrol,
  "Terraform's provider 1": terraform,
  "Terraform's provider 2": terraform2,
  "external-dns": externalDns,
  "acme.sh": acmeSh,
  "cert-manager": certManager,
  Proxmox: proxmox,
};
