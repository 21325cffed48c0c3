// SPDX-License-Identifier: Apache-2.0
/**
 * The schema for access to the HTTP API, and for its certificate. Changes come into force with a
 * reload.
 *
 * A token is given as its hash or in a separate file, never as text: more people can read the
 * configuration than may use the API.
 */

import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { parseAddress } from "../../../steering/geo/prefix.ts";
import {
  idField,
  integer,
  oneOf,
  pathField,
  pushFieldIssue,
} from "../../../steering/resource/fields.ts";
import { asciiHost } from "../../../steering/resource/host.ts";
import { rightsField } from "../../../steering/resource/schema/schema-rights.ts";
import { roles } from "../../documents/roles.ts";
import { oidcFields } from "./schema-oidc.ts";

/** What may be read without a token. Each level includes those before it. */
export const openToAll = ["nothing", "health", "metrics", "select"] as const;
export type OpenToAll = (typeof openToAll)[number];

const loopbackRoles = ["operate", "read", "none"] as const;
export type LoopbackRole = (typeof loopbackRoles)[number];

const publicUrlField = z
  .string()
  .check((context) => {
    if (!/^https?:$/.test(URL.parse(context.value)?.protocol ?? ""))
      pushFieldIssue(context, "CONFIG_VALUE", "not a URL that begins with http:// or https://");
  })
  .meta({
    description:
      "Address of the console, such as `https://ops.example.org/dns/`; for a reverse proxy, and for `oidc`. The API accepts its host name in the `Host` header, and accepts changes from pages at that address.",
    "x-type": "URL",
  });

const nameField = z
  .string()
  .check((context) => {
    if (parseAddress(context.value) === null && asciiHost(context.value) === null)
      pushFieldIssue(
        context,
        "CONFIG_VALUE",
        `${context.value} is neither a host name nor an address`,
      );
  })
  .meta({ description: "Host name or address." });

const roleField = oneOf(
  roles,
  "`verdicts` may only send probe verdicts. `read` may read everything except the audit log. `report` may also send browser measurements. `operate` may also send verdicts, drain, reload and change records. `admin` may also stop the server and change a cluster.",
);

const hashField = z
  .string()
  .check((context) => {
    if (!/^[0-9a-fA-F]{64}$/.test(context.value))
      pushFieldIssue(context, "CONFIG_VALUE", "not 64 hexadecimal digits");
  })
  .meta({
    description: "SHA-256 of the token. Either this or `file` is required.",
    "x-type": "64 hexadecimal digits",
  });

const tokenFields = deferStrictObject(() => ({
  role: roleField,
  sha256: hashField.optional(),
  file: pathField("File that contains the token. Read again when it changes.").optional(),
  rights: rightsField(
    "Restricts the token to these zones, names and types. All other API routes are refused.",
  ),
})).meta({ description: "A token." });

const clientFields = deferStrictObject(() => ({
  role: roleField,
  rights: rightsField(
    "Restricts the client to these zones, names and types, like `rights` of a token.",
  ),
})).meta({ description: "A client with a certificate." });

export const apiAccessFields = deferStrictObject(() => ({
  certificate: pathField(
    "PEM file with the certificate of the API, followed by its intermediate certificates. Read again when it changes. Without it, the server makes a self-signed certificate in the state folder.",
  ).optional(),
  key: pathField("PEM file with the private key, without a passphrase.").optional(),
  names: z.array(nameField).max(50).default([]).meta({
    description:
      "Further host names and addresses for the self-signed certificate, such as a public address behind NAT. The certificate is regenerated if one of them is missing from it.",
    "x-type": "list of host names and addresses",
  }),
  clientCa: pathField(
    "PEM file with the authorities that sign client certificates. Read again when it changes.",
  ).optional(),
  clients: z
    .record(z.string().min(1).max(255), z.union([roleField, clientFields]))
    .default({})
    .meta({
      description:
        "Roles of clients with a certificate, by its common name or one of its DNS names: `{ ops.example.org: operate }`. A mapping has `role` and `rights`.",
    }),
  loopbackRole: oneOf(
    loopbackRoles,
    "Role of requests without a token if `api` is a loopback address. Every local user has it, and every client of a local proxy.",
  ).default("none"),
  publicUrl: publicUrlField.optional(),
  requestsPerSecond: integer({
    min: 1,
    max: 1_000_000,
    doc: "Maximum requests per second from one IPv4 address or IPv6 /64. Loopback addresses have no limit.",
  }).default(100),
  withoutToken: oneOf(
    openToAll,
    "What anybody may read: `nothing`, `health` (`/healthz` and `/readyz`, without details), `metrics` (also `/metrics`), or `select` (also the routes that choose an endpoint). Private zones stay hidden. The default is `select` on a loopback address without `publicUrl`, otherwise `nothing`.",
  ).optional(),
  tokens: z.record(idField, tokenFields).default({}).meta({
    description:
      "Tokens (`Authorization: Bearer …` or `X-API-Key`), by the name that the audit log shows.",
  }),
  oidc: oidcFields.optional(),
})).meta({ description: "Access to the HTTP API." });
