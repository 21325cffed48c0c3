// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of everything that concerns other name servers: TSIG keys, remotes, access lists,
 * transfers, forwarding and catalog zones.
 *
 * An access list has no order and no negation: a request passes if any rule matches. Everything
 * else is refused, so a forgotten list does not expose a zone.
 *
 * A catalog's row holds the templates of its members. They have the options of zones, except those
 * that a secondary zone cannot have.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import {
  addressField,
  flag,
  integer,
  nameField,
  oneOf,
  optionalText,
  pathField,
  pattern,
  prefixField,
  pushFieldIssue,
  reference,
  text,
} from "../fields.ts";
import { parseServer } from "../server-address.ts";
import { patternList, rightsField } from "./schema-rights.ts";

/** The maximum lengths of a remote's addresses, and of the lists of a zone. */
export const LIST_MAX = {
  addresses: 16,
  primaries: 64,
  notify: 64,
  access: 256,
  groups: 16,
  forward: 8,
} as const;

export const keyFields = deferStrictObject(() => ({
  name: nameField(
    "Name of the key in messages. It must be the same on the other server. If not given, the id is used.",
  ).optional(),
  algorithm: oneOf(
    ["hmac-sha256", "hmac-sha384", "hmac-sha512", "hmac-sha1", "hmac-md5"],
    "Algorithm of the signatures (RFC 8945 §6). Use `hmac-sha1` and `hmac-md5` only with a peer that has no other.",
  ).default("hmac-sha256"),
  secret: optionalText({
    max: 1024,
    doc: "Shared secret in base64. `secretFile` is safer, because only the server needs to read that file.",
  }).default(""),
  secretFile: pathField(
    "File with the secret, instead of `secret`: base64, or the output of `tsig-keygen` or `keymgr -t`.",
  ).optional(),
  fromApi: flag(
    "Take the algorithm and secret from the key with this name that was created by API.",
  ).optional(),
  rights: rightsField("Limits what the key may change in zones whose `allowUpdate` admits it."),
})).meta({ description: "A TSIG key, which two servers share." });

export const serverAddress = z
  .string()
  .check((context) => {
    // The port 53 does not matter here: only the syntax is checked.
    const server = parseServer(context.value, 53);
    if (typeof server === "string") pushFieldIssue(context, "CONFIG_ADDRESS", server);
  })
  .meta({ description: "Address, or address and port.", "x-type": "address or address:port" });

const remoteTlsFields = deferStrictObject(() => ({
  hostname: text({ max: 253, doc: "Name for which the server's certificate must be valid." }),
  ca: pathField(
    "PEM file with the trusted authorities; those of the system and of Node.js if not given.",
  ).optional(),
  certificate: pathField(
    "PEM file with a client certificate, which is shown to the server if it asks for one.",
  ).optional(),
  key: pathField("PEM file with its private key, without a passphrase.").optional(),
})).meta({
  description:
    "Transfers from the server (RFC 9103) and NOTIFY to it use TLS. It must have a valid certificate. In `allowTransfer`, its id requires TLS.",
});

export const remoteFields = deferStrictObject(() => ({
  addresses: z.array(serverAddress).min(1).max(LIST_MAX.addresses).meta({
    description:
      "Addresses of the server. For a primary, each of them is tried. The default port is 53, or 853 with `tls`.",
    "x-type": "list of address:port",
  }),
  key: reference("TSIG key that signs all messages to and from the server.").optional(),
  source: addressField(0, "Local address from which messages to the server are sent.").optional(),
  tls: remoteTlsFields.optional(),
})).meta({ description: "Another name server: a primary or a secondary." });

const accessFields = deferStrictObject(() => ({
  prefix: prefixField.optional(),
  key: reference("TSIG key that must sign the request.").optional(),
  tls: flag("Accept the request only over TLS.").default(false),
})).meta({ description: "A rule of an access list. A request must meet all its conditions." });

/** Each entry is `any`, an address, a network, the id of a remote, or a mapping of conditions. */
const accessList = (doc: string) =>
  z
    .array(z.union([text({ max: 255, doc: "Short form." }), accessFields]))
    .max(LIST_MAX.access)
    .meta({
      description: `${doc} An entry is \`any\`, an address, a network, the id of a remote, or a mapping of conditions (\`prefix\`, \`key\`, \`tls\`).`,
      "x-type": "access list",
    });

/** A rule of `allowTransfer`, which alone may also require a client certificate. */
const transferRuleFields = accessFields
  .extend({
    certificate: text({
      max: 253,
      doc: "Name for which the client must show a certificate from an authority of `node.tls.clientCa`, or `any`. It implies `tls`.",
    }).optional(),
  })
  .meta({ description: "A rule of `allowTransfer`. A request must meet all its conditions." });

const transferRules = z
  .array(z.union([text({ max: 255, doc: "Short form." }), transferRuleFields]))
  .max(LIST_MAX.access)
  .meta({
    description:
      "Clients that may transfer the zone (AXFR, IXFR). An entry is `any`, an address, a network, the id of a remote, or a mapping of conditions (`prefix`, `key`, `tls`, `certificate`).",
    "x-type": "access list",
  });

/** A group name must fit into one string of a TXT record. */
const groupName = pattern(/^[ -~]{1,255}$/, "use 1 to 255 printable ASCII characters");

const notifyNsFields = deferStrictObject(() => ({
  port: integer({ min: 1, max: 65_535, doc: "Port of these servers." }).default(53),
  primary: flag("Also notify the server that the SOA names as primary.").default(false),
  sources: z.array(addressField(0, "Address.")).max(2).optional().meta({
    description: "Local addresses from which NOTIFY is sent: one for IPv4, one for IPv6.",
    "x-type": "list of IP addresses",
  }),
  resolvers: z.array(serverAddress).min(1).max(8).optional().meta({
    description: "Resolvers for names outside this server's zones; `node.resolvers` if not given.",
    "x-type": "list of address:port",
  }),
})).meta({ description: "How NOTIFY is sent to the NS records. `true` is short for `{}`." });

/** The settings that a zone and `zoneDefaults` both have. */
export const transferShape = {
  notify: z.array(reference("Id.")).max(LIST_MAX.notify).optional().meta({
    description: "Remotes that receive a NOTIFY when the zone has changed.",
    "x-type": "list of ids",
  }),
  notifyNs: z.union([z.boolean(), notifyNsFields]).optional().meta({
    description:
      "Also send NOTIFY to the servers in the NS records of the zone, except this one and the primary in the SOA.",
    "x-type": "true, false or a mapping",
  }),
  catalogGroups: z.array(groupName).max(LIST_MAX.groups).optional().meta({
    description: "Groups of the zone in the catalogs that this server produces (RFC 9432 §4.3.2).",
    "x-type": "list of texts",
  }),
  allowQuery: accessList(
    "Clients that may query the zone. If not given, everybody may, and for a catalog those of `allowTransfer`. Others get REFUSED.",
  ).optional(),
  allowTransfer: transferRules.optional(),
  allowNotify: accessList(
    "Servers that may send NOTIFY for the zone, in addition to its primaries.",
  ).optional(),
  allowUpdate: accessList(
    "Clients that may change the zone by UPDATE, each with a key.",
  ).optional(),
  allowUpdateForwarding: accessList(
    "Clients whose UPDATE a secondary zone forwards to its primaries. Other zones ignore it.",
  ).optional(),
  transferSteered: oneOf(
    ["refuse", "flatten"],
    "Transfers of a zone with steered names. `refuse`: the zone is not sent. `flatten`: each steered name is sent with the endpoints that public clients get while all are healthy.",
  ).optional(),
  zonemd: oneOf(
    ["off", "verify", "generate", "both"],
    "Digest of the zone (RFC 8976). `verify`: refuse a file or transfer that lacks a matching ZONEMD. `generate`: serve the zone with a ZONEMD of its present records.",
  ).optional(),
  strict: flag(
    "Refuse a zone with warnings, such as mixed TTLs or missing glue, like one with errors.",
  ).optional(),
  dnssec: z
    .union([z.boolean(), reference("Id.")])
    .optional()
    .meta({
      description:
        "`on` or an id of `signing`: sign the zone. `off`: stop signing, when the parent has removed the DS. Without this option a signed zone stays signed.",
      "x-type": "on, off or id",
    }),
};

/** The settings of a forwarded zone. */
export const forwardShape = {
  forward: z.array(serverAddress).min(1).max(LIST_MAX.forward).optional().meta({
    description:
      "Resolvers that answer queries for the zone, instead of a file. The first one that works is asked. The default port is 53.",
    "x-type": "list of address:port",
  }),
  allowForward: accessList(
    "Clients whose queries are forwarded; if not given, those with loopback and private addresses.",
  ).optional(),
};

/**
 * `memberShape` is `transferShape` without three keys: a member of a catalog takes its data from
 * primaries alone, none of its names is steered, and it has no groups of its own.
 */
const {
  allowUpdate: _update,
  transferSteered: _steered,
  catalogGroups: _groups,
  ...memberShape
} = transferShape;

export const primariesField = (doc: string) =>
  z
    .array(reference("Id."))
    .min(1)
    .max(LIST_MAX.primaries)
    .optional()
    .meta({ description: doc, "x-type": "list of ids" });

const memberFields = (doc: string) =>
  z
    .strictObject({
      primaries: primariesField("Remotes from which the members are transferred."),
      ...memberShape,
    })
    .meta({ description: doc });

export const catalogFields = deferStrictObject(() => ({
  members: memberFields(
    "Settings of all members. Those not given are taken from the entry of the catalog.",
  ).default({}),
  groups: z
    .record(
      text({ max: 255, doc: "A value of the property `group`." }),
      memberFields(
        "Settings of the members of this group. Those not given are taken from `members`.",
      ),
    )
    .default({})
    .meta({
      description:
        "Settings for groups of members, by the value of the property `group`. If a member has several groups, the first one listed here applies.",
    }),
})).meta({
  description:
    "Makes the zone a catalog zone, whose members this server serves (RFC 9432). `true` is short for `{}`.",
});

export const producedCatalogFields = deferStrictObject(() => ({
  zones: patternList(
    "Zones that the catalog lists. The label `*` stands for one label, and `**` for any number.",
  ).default(["**"]),
  exceptZones: patternList("Zones that the catalog omits, in the same form.").optional(),
  includePrivate: flag(
    "Whether `*` and `**` list zones with `allowQuery`; required if they match one. Secondaries must keep them private themselves.",
  ).optional(),
  notify: transferShape.notify,
  allowQuery: accessList(
    "Clients that may query the catalog; those of `allowTransfer` if not given.",
  ).optional(),
  allowTransfer: transferShape.allowTransfer,
})).meta({ description: "A catalog zone that lists zones of this server." });

export const zoneDefaultsFields = z
  .strictObject(transferShape)
  .meta({ description: "Defaults for all zones." });

export type KeyFields = z.infer<typeof keyFields>;
export type RemoteFields = z.infer<typeof remoteFields>;
export type AccessFields = z.infer<typeof transferRuleFields>;
export type CatalogFields = z.infer<typeof catalogFields>;
export type ProducedCatalogFields = z.infer<typeof producedCatalogFields>;
export type ZoneDefaultsFields = z.infer<typeof zoneDefaultsFields>;
