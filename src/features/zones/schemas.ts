// SPDX-License-Identifier: Apache-2.0
/** The settings, attributes and found records of a zone as clients write and read them. */
import * as z from "zod";
import type { Plain } from "../../base/plain.ts";
import { recordSetShape, zoneVersionShape } from "../../documents/schemas.ts";
import { reference } from "../../resource/fields.ts";
import { LIST_MAX, transferShape } from "../../resource/schema/schema-transfer.ts";

const ATTRIBUTES_MAX = 64;

const servers = (max: number, doc: string) =>
  z
    .array(z.string().min(1).max(255))
    .max(max)
    .optional()
    .describe(`${doc} Each is the id of a remote, an address, or an address with a port.`);

/** Access rules are texts or mappings, which a message of gRPC cannot express. */
const asJson = (doc: string) => ({ description: `${doc} Over gRPC: JSON text.`, "x-json": true });

export const settingsShape = z
  .strictObject({
    primaries: servers(LIST_MAX.primaries, "Servers from which the zone is transferred."),
    key: reference("TSIG key for the servers that are given by address.").optional(),
    catalog: z
      .boolean()
      .optional()
      .describe(
        "The zone is a catalog (RFC 9432), and its members are served with these settings. It needs `primaries`.",
      ),
    ...transferShape,
    notify: servers(LIST_MAX.notify, "Servers that receive a NOTIFY when the zone has changed."),
  })
  .meta(asJson("As in an entry of `zones`. What is not given comes from `zoneDefaults`."));

export const attributesShape = z
  .record(z.string().regex(/^[A-Za-z][\w.-]{0,63}$/), z.string().max(1024))
  .refine(
    (all) => Object.keys(all).length <= ATTRIBUTES_MAX,
    `has more than ${ATTRIBUTES_MAX} entries`,
  )
  .describe("Texts that are kept for clients, by name. They mean nothing to the server.");

export const propertiesShape = z.object({ settings: settingsShape, attributes: attributesShape });

const texts = z.array(z.string());

const importedShape = z
  .looseObject({
    format: z.string().describe("In words, such as `Cloudflare` or `zone file`."),
    notes: z.array(z.looseObject({ reason: z.string(), records: texts })),
  })
  .describe("What `text` was recognised as, and its records that are left out or changed.");

export type Imported = z.infer<typeof importedShape>;

export const importDocument = {
  name: "ZoneImport",
  shape: zoneVersionShape.omit({ tags: true }).extend({
    warnings: texts.optional().describe("Findings about the records, and harms of the change."),
    imported: importedShape,
  }),
};

export type ImportDocument = z.infer<typeof importDocument.shape>;

export const resourceDocument = {
  name: "ZoneResource",
  shape: z.looseObject({
    zone: z.string(),
    origin: z.enum(["api", "file", "catalog"]),
    role: z.enum(["primary", "secondary", "forward"]),
    serial: z.int().nonnegative().describe("0 if the zone has no data."),
    servedSerial: z
      .int()
      .nonnegative()
      .optional()
      .describe("For a zone with `dnssec`: the serial in its SOA."),
    settings: z.looseObject({}).meta(asJson("Empty unless the zone was made by API.")),
    attributes: z.record(z.string(), z.string()),
    absent: texts
      .optional()
      .describe(
        "After a change: servers that could not be reached. They get it when they are back.",
      ),
    warnings: texts.optional().describe("After a change: findings about the records."),
    contents: z
      .looseObject({
        records: z.int().nonnegative(),
        types: z.array(z.looseObject({ type: z.string(), records: z.int().nonnegative() })),
        lines: texts.describe("The first records as lines of a zone file, the apex first."),
      })
      .optional()
      .describe("In a dry run that creates a primary: what it would serve."),
    imported: importedShape.optional(),
  }),
};

export type ResourceDocument = z.infer<typeof resourceDocument.shape>;

export const recordRowDocument = {
  name: "RecordRow",
  shape: recordSetShape.extend({
    tag: z.string().optional().describe("Digest of TTL and data, for `ifTag` of a change."),
    policy: z
      .string()
      .optional()
      .describe("Of a steered name and type, which has no `data` and no `ttl` of its own."),
    bySigning: z.boolean().optional().describe("Signing has made it."),
    unicode: z.string().optional().describe("The name as people write it, if it has Punycode."),
    denied: z.boolean().optional().describe("The `rights` of the caller do not include this set."),
  }),
};

export type RecordRow = Plain<z.infer<typeof recordRowDocument.shape>>;

export const recordStateDocument = {
  name: "RecordState",
  shape: z.looseObject({
    serial: z.int().nonnegative().describe("As in the ETag of the records."),
    digest: z.string().describe("Also changes with steered names and signatures."),
    defaultTtl: z.int().nonnegative().describe("Seconds, for a new set that is given none."),
    signed: z.boolean().describe("The zone is served with signatures."),
    readOnly: z
      .enum(["secondary", "catalog", "signed-elsewhere", "follower"])
      .optional()
      .describe("Why nobody can change the records on this server."),
  }),
};

export type RecordState = Plain<z.infer<typeof recordStateDocument.shape>>;

const count = z.int().nonnegative();

const serverShape = z.looseObject({
  remote: z.string().nullable().describe("Its id in `remotes`; null if it is given by address."),
  addresses: texts,
  key: z.string().nullable(),
  tls: z.boolean(),
});

const rulesShape = z.array(
  z.looseObject({
    prefix: z.string().nullable().describe("Null for any address."),
    key: z.string().nullable(),
    tls: z.boolean(),
  }),
);

const notifiedShape = z.looseObject({
  state: z.enum(["waiting", "asked", "acknowledged", "refused", "failed"]),
  serial: count,
  tries: count,
  rcode: z.string().nullable(),
  at: z.iso.datetime().nullable().describe("When it was last sent."),
});

const sentShape = z.looseObject({
  client: z.string(),
  at: z.iso.datetime(),
  result: z
    .enum(["axfr", "ixfr", "current", "aborted", "not-allowed", "steered", "no-data", "busy"])
    .describe("`current`: the client had the serial already. The last four are refusals."),
  serial: count.nullable(),
});

export const transfersDocument = {
  name: "ZoneTransfers",
  shape: z.looseObject({
    zone: z.string(),
    primaries: z.array(serverShape),
    notify: z.array(serverShape.extend({ last: notifiedShape.nullable() })),
    notifyNs: z.boolean(),
    allowTransfer: rulesShape,
    allowNotify: rulesShape,
    allowUpdate: rulesShape,
    transferSteered: z.enum(["refuse", "flatten"]),
    catalogGroups: texts,
    sent: z
      .array(sentShape)
      .describe("The last request of each client over TCP or TLS, the latest first."),
    hasResults: z.boolean().describe("False if `last` and `sent` could not be had in time."),
  }),
};

export type TransfersDocument = z.infer<typeof transfersDocument.shape>;
