// SPDX-License-Identifier: Apache-2.0
/**
 * Serves `/api/docs`, which describes the routes of the PowerDNS API in Swagger 2.0. Ansible's
 * collection builds its client from it in each run, so operations and parameters have the same
 * names as in PowerDNS.
 */

import { version } from "../../base/system/version.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import { DIALECT_MEDIA, documentReply, ROUTES } from "../../runtime/powerdns/protocol.ts";

const TEXT = { type: "string" };
const COUNT = { type: "integer" };
const FLAG = { type: "boolean" };
/**
 * For fields that Ansible sends as strings. Its own validation would refuse them if they had
 * another type.
 */
const UNTYPED = {};
const listOf = (items: object) => ({ type: "array", items });

/** Makes the schema of an object. `texts` lists its string fields, separated by spaces. */
function objectOf(texts: string, others: object = {}) {
  const fields = Object.fromEntries(texts.split(" ").map((name) => [name, TEXT]));
  return { type: "object", properties: { ...fields, ...others } };
}

const SERVER = objectOf("type id daemon_type version url config_url zones_url");
const RRSET = objectOf("name type changetype", {
  ttl: UNTYPED,
  records: listOf(objectOf("content", { disabled: FLAG })),
  comments: listOf(objectOf("content account", { modified_at: COUNT })),
});
const ZONE = objectOf("id name url kind account catalog nsec3param soa_edit soa_edit_api zone", {
  serial: COUNT,
  edited_serial: COUNT,
  notified_serial: COUNT,
  last_check: COUNT,
  dnssec: FLAG,
  nsec3narrow: FLAG,
  api_rectify: UNTYPED,
  masters: listOf(TEXT),
  nameservers: listOf(TEXT),
  master_tsig_key_ids: listOf(TEXT),
  slave_tsig_key_ids: listOf(TEXT),
  rrsets: listOf(RRSET),
});
const KEY = objectOf("type keytype algorithm dnskey", {
  id: COUNT,
  bits: COUNT,
  flags: COUNT,
  active: FLAG,
  published: FLAG,
  ds: listOf(TEXT),
});
const METADATA = objectOf("type kind", { metadata: listOf(TEXT) });
const TSIG_KEY = objectOf("type id name algorithm key");
const VALUES = listOf(objectOf("type name value"));
const FOUND = objectOf("object_type name type content zone zone_id", {
  ttl: COUNT,
  disabled: FLAG,
});
const RESULT = objectOf("result");

/** The parameters, the body and the reply of one operation. */
interface Shape {
  readonly query?: Readonly<Record<string, object>>;
  readonly body?: readonly [name: string, schema: object];
  /** Missing for an operation that replies with the status 204. */
  readonly reply?: object;
}

const SHAPES: Readonly<Record<(typeof ROUTES)[number][2], Shape>> = {
  listServers: { reply: listOf(SERVER) },
  getServer: { reply: SERVER },
  getConfig: { reply: VALUES },
  getStatistics: { query: { statistic: TEXT, includerings: FLAG }, reply: VALUES },
  search: { query: { q: TEXT, max: COUNT, object_type: TEXT }, reply: listOf(FOUND) },
  flushCache: { query: { domain: TEXT }, reply: objectOf("result", { count: COUNT }) },
  listZones: { query: { zone: TEXT, dnssec: FLAG }, reply: listOf(ZONE) },
  createZone: { query: { rrsets: FLAG }, body: ["zone_struct", ZONE], reply: ZONE },
  getZone: { query: { rrsets: FLAG, rrset_name: TEXT, rrset_type: TEXT }, reply: ZONE },
  changeRecords: { body: ["zone_struct", ZONE] },
  changeZone: { body: ["zone_struct", ZONE] },
  deleteZone: {},
  exportZone: { reply: objectOf("zone") },
  notify: { reply: RESULT },
  retrieve: { reply: RESULT },
  rectify: { reply: RESULT },
  listKeys: { reply: listOf(KEY) },
  createKey: { body: ["cryptokey", KEY], reply: KEY },
  getKey: { reply: KEY },
  changeKey: { body: ["cryptokey", KEY] },
  deleteKey: {},
  listMetadata: { reply: listOf(METADATA) },
  addMetadata: { body: ["metadata", METADATA], reply: METADATA },
  getMetadata: { reply: METADATA },
  putMetadata: { body: ["metadata", METADATA], reply: METADATA },
  deleteMetadata: {},
  listTsigKeys: { reply: listOf(TSIG_KEY) },
  createTsigKey: { body: ["tsigkey", TSIG_KEY], reply: TSIG_KEY },
  getTsigKey: { reply: TSIG_KEY },
  changeTsigKey: { body: ["tsigkey", TSIG_KEY], reply: TSIG_KEY },
  deleteTsigKey: {},
};

const BASE = "/api/v1";

/** Converts a route to a Swagger path: `zones/:id` becomes `zones/{zone_id}`. */
const pathToTemplate = (path: string): string =>
  path
    .slice(BASE.length)
    .replaceAll(/(\w+)s\/(?:localhost|:id|:key)/g, "$1s/{$1_id}")
    .replace(":kind", "{metadata_kind}");

function describeOperation([
  method,
  path,
  operation,
  powerDnsName,
]: (typeof ROUTES)[number]): object {
  const { query = {}, body, reply } = SHAPES[operation];
  const [tag, operationId] = powerDnsName.split(".");
  // The names in braces, such as `zone_id`.
  const inPath = pathToTemplate(path).match(/\w+(?=\})/g) ?? [];
  const statusWithBody = method === "POST" ? 201 : 200;
  const status = reply === undefined ? 204 : statusWithBody;

  return {
    tags: [tag],
    operationId,
    parameters: [
      ...inPath.map((name) => ({ name, in: "path", required: true, ...TEXT })),
      ...Object.entries(query).map(([name, type]) => ({ name, in: "query", ...type })),
      ...(body ? [{ name: body[0], in: "body", required: true, schema: body[1] }] : []),
    ],
    responses: {
      [status]: { description: "Success.", schema: reply },
      default: { description: "A refusal.", schema: objectOf("error") },
    },
  };
}

export function getDocs(): Reply {
  const paths: Record<string, object> = {};
  for (const route of ROUTES) {
    const path = pathToTemplate(route[1]);
    paths[path] = { ...paths[path], [route[0].toLowerCase()]: describeOperation(route) };
  }
  return documentReply({
    swagger: "2.0",
    info: { title: "The PowerDNS API of Azimuth", version },
    basePath: BASE,
    consumes: [DIALECT_MEDIA],
    produces: [DIALECT_MEDIA],
    securityDefinitions: { APIKeyHeader: { type: "apiKey", in: "header", name: "X-API-Key" } },
    security: [{ APIKeyHeader: [] }],
    paths,
  });
}
