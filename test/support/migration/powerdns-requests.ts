// SPDX-License-Identifier: Apache-2.0
/**
 * Good and bad requests to the PowerDNS API, in order, each with the status of PowerDNS 4.7.
 * test/slow/migration/powerdns.test.ts sends them to the real server.
 */
import assert from "node:assert/strict";
import { type Ask, dynamicContent, poolOf, remove, replace } from "./powerdns-client.ts";

type Request = readonly [status: number, line: string, body?: unknown];

const ZONE = "/zones/list.test.";
const A = "a.list.test.";
const NS = ["ns1.example.net."];

const patch = (status: number, ...rrsets: readonly unknown[]): Request => [
  status,
  `PATCH ${ZONE}`,
  { rrsets },
];
const post = (status: number, fields: object): Request => [
  status,
  "POST /zones",
  { name: "new.test.", kind: "Native", nameservers: NS, ...fields },
];
const address = replace(A, "A", "192.0.2.1");
const soa = (serial: number) => `ns1.example.net. ops.example.net. ${serial} 7200 1800 604800 60`;
const comments = [{ content: "ours", account: "netbox" }];

export const requests: readonly Request[] = [
  [200, "GET /api"],
  [200, "GET /api/v1/servers"],
  [200, "GET "],
  [404, "GET /api/v1/servers/other"],
  [404, "GET /nothing"],
  [200, "GET /config"],
  [200, "GET /statistics"],
  [200, "GET /statistics?statistic=uptime"],
  [422, "GET /statistics?statistic=nothing"],

  [404, `GET ${ZONE}`],
  patch(404, address),
  [404, `PUT ${ZONE}`, { kind: "Master" }],
  [404, `DELETE ${ZONE}`],
  [404, `PUT ${ZONE}/notify`],
  [404, `GET ${ZONE}/export`],
  [404, `GET ${ZONE}/metadata`],
  [404, `GET ${ZONE}/cryptokeys`],
  [400, "GET /zones/a=zz."],

  post(201, { name: "list.test.", kind: "master", unknown: 1 }),
  post(409, { name: "LIST.test." }),
  post(422, { name: "new.test" }),
  post(422, { name: "bücher.test." }),
  post(422, { name: "a..test." }),
  post(422, { name: null }),
  post(422, { kind: null }),
  post(422, { nameservers: ["ns1.example.net"] }),
  post(422, { nameservers: "ns1.example.net." }),
  post(422, { rrsets: [replace("new.test.", "NS", ...NS)] }),
  post(422, { rrsets: [address] }),
  post(422, { rrsets: [replace("new.test.", "CNAME", A)] }),
  post(422, { rrsets: [replace("new.test.", "A", "192.0.2.1")], zone: "@ 60 A 192.0.2.1" }),
  post(422, { kind: "Slave", masters: ["primary.example.net"], nameservers: [] }),
  [400, "POST /zones", "{"],
  [400, "POST /zones", ""],
  [404, "GET /zones/new.test."],
  post(201, { name: "bare.test.", nameservers: [] }),
  post(201, { name: "text.test.", zone: "www.text.test. 60 IN A 192.0.2.1\n" }),
  post(201, { name: "soa.test.", rrsets: [replace("soa.test.", "SOA", soa(0))] }),
  post(201, { name: "0/25.2.0.192.in-addr.arpa." }),
  post(201, { name: "copy.test.", kind: "Slave", masters: ["127.0.0.1:1"], nameservers: [] }),
  [200, "GET /zones/0=2F25.2.0.192.in-addr.arpa."],
  [200, "GET /zones/copy.test."],
  [200, "PUT /zones/copy.test./axfr-retrieve"],
  [422, `PUT ${ZONE}/axfr-retrieve`],

  [200, "GET /zones"],
  [200, "GET /zones?zone=list.test.&dnssec=false"],
  [200, "GET /zones?zone=none.test."],
  [422, "GET /zones?zone=list.test"],
  [200, "GET /zones/LIST.test"],
  [200, `GET ${ZONE}?rrsets=false`],
  [422, `GET ${ZONE}?rrsets=maybe`],
  [200, `GET ${ZONE}?rrset_name=${A}&rrset_type=A`],

  patch(204),
  patch(204, address),
  patch(204, address),
  patch(204, { ...address, changetype: "replace", ttl: "30", kind: "Master" }),
  patch(204, remove(A, "A"), address),
  patch(204, remove("none.list.test.", "A")),
  patch(204, remove("elsewhere.test.", "A")),
  patch(204, remove(A, "ALIAS"), remove(A, "LUA")),
  patch(204, { ...address, comments }),
  patch(204, { name: A, type: "A", changetype: "REPLACE", comments }),
  patch(204, { name: "note.list.test.", type: "A", changetype: "REPLACE", comments }),
  patch(204, replace(A, "AAAA", "2001:db8::1"), replace(A, "TXT", '"a\\;b"', '"c" "d"')),
  patch(204, replace("long.list.test.", "TXT", `"${"x".repeat(600)}"`)),
  patch(204, replace("*.list.test.", "MX", "10 mail.example.net.", "20 MAIL2.example.net.")),
  patch(204, replace("list.test.", "MX", "0 ."), replace("list.test.", "CAA", '0 issue "ca.test"')),
  patch(204, replace("_sip._udp.list.test.", "SRV", "1 2 5060 sip.example.net.")),
  patch(204, replace("s.list.test.", "HTTPS", "1 . alpn=h2,h3 port=8443")),
  patch(204, replace("s.list.test.", "SSHFP", `1 1 ${"ab".repeat(20)}`)),
  patch(204, replace("u.list.test.", "TYPE65280", "\\# 2 abcd")),
  patch(204, replace("sub.list.test.", "NS", ...NS)),
  patch(422, replace("sub.list.test.", "DNAME", "example.net.")),
  patch(204, replace("hidden.sub.list.test.", "TXT", '"below a delegation"')),
  patch(204, {
    ...replace("off.list.test.", "A"),
    records: [{ content: "192.0.2.1", disabled: true }],
  }),
  patch(204, replace("list.test.", "NS", "ns2.example.net.", "ns3.example.net.")),
  patch(204, replace("list.test.", "SOA", soa(0))),
  patch(204, replace("c.list.test.", "A", "192.0.2.1")),
  patch(422, replace("c.list.test.", "CNAME", A)),
  patch(204, remove("c.list.test.", "A"), replace("c.list.test.", "CNAME", A)),
  patch(422, replace("c.list.test.", "TXT", '"x"')),
  patch(204, replace("gone.list.test.", "TXT", '"x"')),
  patch(204, replace("gone.list.test.", "TXT")),
  patch(
    204,
    replace(
      "d.list.test.",
      "LUA",
      dynamicContent("A", { a: poolOf("192.0.2.1") }, [{ pool: "a" }]),
    ),
  ),

  [400, `PATCH ${ZONE}`, "not json"],
  [422, `PATCH ${ZONE}`, {}],
  [422, `PATCH ${ZONE}`, { rrsets: "all" }],
  patch(422, "text"),
  patch(422, address, address),
  patch(422, { ...address, changetype: undefined }),
  patch(422, { ...address, changetype: "ADD" }),
  patch(422, { ...address, name: "a.list.test" }),
  patch(422, { ...address, name: "ä.list.test." }),
  patch(422, { ...address, name: "a b.list.test." }),
  patch(422, { ...address, name: "a.*.list.test." }),
  patch(422, { ...address, name: `${"x".repeat(64)}.list.test.` }),
  patch(422, { ...address, name: "a.elsewhere.test." }),
  patch(422, { ...address, type: "NOPE" }),
  patch(422, { ...address, type: "OPT" }),
  patch(422, { ...address, ttl: undefined }),
  patch(422, { ...address, records: undefined }),
  patch(422, { ...address, records: [{}] }),
  patch(422, { ...address, comments: [{ content: "no account" }] }),
  patch(422, replace(A, "A", "192.0.2.256")),
  patch(422, replace(A, "A", "192.0.2.1", "192.0.2.1")),
  patch(422, replace(A, "AAAA", "192.0.2.1")),
  patch(422, replace(A, "TXT", "no quotes")),
  patch(422, replace(A, "MX", "10 mail.example.net")),
  patch(422, replace(A, "MX", "mail.example.net.")),
  patch(422, replace(A, "MX", "10 _mail.example.net.")),
  patch(422, replace("e.list.test.", "CNAME", "example.net")),
  patch(422, replace("e.list.test.", "CNAME", "a.example.net.", "b.example.net.")),
  patch(422, replace("list.test.", "CNAME", A)),
  patch(422, replace("half.list.test.", "A", "192.0.2.1"), replace(A, "A", "wrong")),

  [204, `PUT ${ZONE}`, { kind: "Native", account: "ops", soa_edit_api: "INCREASE" }],
  [422, `PUT ${ZONE}`, { masters: ["no address"] }],
  [422, `PUT ${ZONE}`, { master_tsig_key_ids: ["none."] }],
  [422, `PUT ${ZONE}`, { nsec3param: "1 0 0 -" }],
  [200, `PUT ${ZONE}/notify`],
  [200, `PUT ${ZONE}/rectify`],
  [200, `GET ${ZONE}/export`],
  [200, `GET ${ZONE}/cryptokeys`],
  [200, `GET ${ZONE}/metadata`],
  [201, `POST ${ZONE}/metadata`, { kind: "ALLOW-AXFR-FROM", metadata: ["127.0.0.0/8"] }],
  [200, `PUT ${ZONE}/metadata/X-OWNER`, { metadata: ["ops"] }],
  [200, `GET ${ZONE}/metadata/X-OWNER`],
  [200, `GET ${ZONE}/metadata/ALSO-NOTIFY`],
  [422, `GET ${ZONE}/metadata/NOTHING`],
  [422, `PUT ${ZONE}/metadata/X-OWNER`, {}],
  [422, `PUT ${ZONE}/metadata/TSIG-ALLOW-AXFR`, { metadata: [] }],
  [422, `POST ${ZONE}/metadata`, { metadata: [] }],
  [201, "POST /tsigkeys", { name: "list", algorithm: "hmac-sha256" }],
  [409, "POST /tsigkeys", { name: "list", algorithm: "hmac-sha256" }],
  [400, "POST /tsigkeys", { name: "odd", algorithm: "odd" }],
  [422, "POST /tsigkeys", { name: "odd", algorithm: "hmac-sha256", key: "!" }],
  [200, "PUT /tsigkeys/list.", { name: "other" }],
  [404, "GET /tsigkeys/list."],
  [204, "DELETE /tsigkeys/other."],
  [200, "GET /api/docs"],
  [200, "GET /search-data?q=*list*&max=5"],
  [422, "GET /search-data"],
  [422, "GET /search-data?q=a&object_type=key"],
  [200, "PUT /cache/flush?domain=list.test."],
  [422, "PUT /cache/flush?domain=list.test"],
  [405, `POST ${ZONE}`, {}],
  [204, "DELETE /zones/copy.test."],
  [404, "GET /zones/copy.test."],
];

/** After `requests`: what PowerDNS accepts and Azimuth refuses with 422. The manual lists them. */
export const refusedHere: readonly Request[] = [
  patch(204, address, replace(A, "ALIAS", "list.test.")),
  patch(204, replace("lua.list.test.", "LUA", "A \"pickrandom({'192.0.2.1'})\"")),
  post(201, { name: "signed.test.", dnssec: true, nsec3param: "1 0 5 ab" }),
  [201, "POST /zones/list.test./cryptokeys", { keytype: "csk", active: false }],
  post(201, { name: "catalog.test.", kind: "Producer" }),
  post(201, { name: "orphan.test.", kind: "Slave", nameservers: [] }),
  [200, `PUT ${ZONE}/metadata/PUBLISH-CDS`, { metadata: ["2"] }],
];

/** Sends them all, and fails with those that got another status than `expected` gives. */
export async function sendAll(
  ask: Ask,
  list: readonly Request[],
  expected = (status: number): number => status,
): Promise<void> {
  const wrong: string[] = [];
  for (const [status, line, body] of list) {
    const reply = await ask(line, body);
    const hasReason = reply.status !== 422 || typeof reply.body?.error === "string";
    if (reply.status === expected(status) && hasReason) continue;
    const sent = JSON.stringify(body)?.slice(0, 200) ?? "";
    wrong.push(`${line} ${sent}: ${reply.status} ${reply.text.slice(0, 200)}`);
  }
  assert.deepEqual(wrong, []);
}
