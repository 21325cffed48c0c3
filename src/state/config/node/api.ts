// SPDX-License-Identifier: Apache-2.0
/** Decodes the options of the HTTP API: listen addresses and access rights. */

import { type Fault, fault } from "../../../base/common/faults.ts";
import { asciiHost } from "../../../steering/resource/host.ts";
import type { PlaceOf } from "../../../steering/resource/place.ts";
import type { Rights } from "../../../steering/resource/types.ts";
import type { Role } from "../../documents/roles.ts";
import { isLoopback, type ListenAddress, parseListen } from "../listen.ts";
import type { NodeFields } from "../schema.ts";
import type { LoopbackRole, OpenToAll } from "./schema-api.ts";

/** Plain data: passes between threads. */
export interface ApiAccess {
  /** Absolute paths; null for a self-signed certificate. */
  readonly files: { readonly certificate: string; readonly key: string } | null;
  /** Further names for the self-signed certificate; absent if there are none. */
  readonly names?: readonly string[];
  /** Absolute path, or "". */
  readonly clientCa: string;
  /** Holders of client certificates, and what they may do. */
  readonly clients: readonly (Permission & { readonly name: string })[];
  readonly tokens: readonly ApiToken[];
  readonly requestsPerSecond: number;
  /** What anybody may read. */
  readonly withoutToken: OpenToAll;
  /** The role of local requests without a token. */
  readonly loopbackRole: LoopbackRole;
  /** Scheme, host and port of `publicUrl`; missing or "" for none. */
  readonly publicOrigin?: string;
  /** With a final slash. */
  readonly publicUrl?: string;
  /** Absent if sign-in by OpenID Connect is off. */
  readonly oidc?: OidcConfig;
}

export interface OidcConfig {
  readonly issuer: string;
  readonly clientId: string;
  /** Absolute path. */
  readonly secretFile: string;
  /** Absolute path, or "". */
  readonly ca: string;
  readonly scopes: readonly string[];
  readonly groupsClaim: string;
  readonly groups: readonly (Permission & { readonly name: string })[];
  readonly sessionSecs: number;
  /** `publicUrl`, with a final slash. */
  readonly consoleUrl: string;
}

export interface Permission {
  readonly role: Role;
  /** Restricts the role to some zones, names and types. If absent, the role is not restricted. */
  readonly rights?: Rights | undefined;
}

export interface ApiToken extends Permission {
  readonly id: string;
  /** Hexadecimal, lower case, or "". */
  readonly sha256: string;
  /** Absolute path, or "". */
  readonly file: string;
}

/** Gives nobody access. */
export const NO_ACCESS: ApiAccess = {
  files: null,
  clientCa: "",
  clients: [],
  tokens: [],
  requestsPerSecond: 100,
  withoutToken: "nothing",
  loopbackRole: "none",
};

/**
 * Parses the address of the API; null if it is off. `*` gives `::`, which serves IPv6 and IPv4 on
 * one socket.
 */
export function decodeApi(text: string): ListenAddress | null {
  if (text === "off") return null;
  const parsed = parseListen(text);
  return typeof parsed === "string" ? null : (parsed.at(-1) ?? null);
}

/**
 * Decodes `node.apiAccess`, and reports combinations that give more access than the operator
 * probably means.
 */
export function decodeApiAccess(
  { api, apiAccess: fields }: NodeFields,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): ApiAccess {
  const placeAt = (...path: readonly string[]) => placeOf(["node", "apiAccess", ...path]);
  const { certificate, key, clientCa } = fields;
  const absolute = (path: string | undefined): string =>
    path === undefined ? "" : resolvePath(path);

  const names = fields.names.map((name) => asciiHost(name) ?? name);
  checkCertificate(fields, placeAt, faults);

  const clients = listPermissions(fields.clients);
  if (clients.length > 0 && clientCa === undefined) {
    faults.push(fault("CONFIG_KEY_MISSING", placeAt("clients"), "clientCa is missing"));
  }

  const tokens = decodeTokens(fields, absolute, placeAt, faults);

  const listen = decodeApi(api);
  const isLocal = listen !== null && isLoopback(listen);
  const isOpenToLocalRequests = isLocal && fields.loopbackRole === "operate";
  if (isOpenToLocalRequests) checkRights({ tokens, clients }, placeAt, faults);
  const publicUrl = URL.parse(fields.publicUrl ?? "");

  const oidc = decodeOidc(fields, absolute, placeAt, faults);
  if (oidc !== null && isOpenToLocalRequests) {
    const detail =
      "with oidc, set loopbackRole to none or read; otherwise local requests can make changes without signing in";
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeAt("oidc"), detail));
  }

  return {
    files:
      certificate === undefined || key === undefined
        ? null
        : { certificate: absolute(certificate), key: absolute(key) },
    ...(names.length > 0 && { names }),
    clientCa: absolute(clientCa),
    clients,
    tokens,
    requestsPerSecond: fields.requestsPerSecond,
    // A proxy makes a loopback address public.
    withoutToken: fields.withoutToken ?? (isLocal && publicUrl === null ? "select" : "nothing"),
    loopbackRole: fields.loopbackRole,
    publicOrigin: publicUrl?.origin ?? "",
    ...(publicUrl && { publicUrl: withFinalSlash(publicUrl) }),
    ...(oidc && { oidc }),
  };
}

/** Finds the place of a key below `node.apiAccess`. */
type PlaceAt = (...path: readonly string[]) => ReturnType<PlaceOf>;

function checkCertificate(
  { certificate, key, names }: NodeFields["apiAccess"],
  placeAt: PlaceAt,
  faults: Fault[],
): void {
  if ((certificate === undefined) !== (key === undefined)) {
    const missing = key === undefined ? "key" : "certificate";
    faults.push(fault("CONFIG_KEY_MISSING", placeAt(), `${missing} is missing`));
  }

  if (names.length > 0 && certificate !== undefined) {
    faults.push(
      fault(
        "CONFIG_NO_EFFECT",
        placeAt("names"),
        "`names` has no effect with `certificate`: it applies only to the self-signed certificate",
      ),
    );
  }
}

function decodeTokens(
  fields: NodeFields["apiAccess"],
  absolute: (path: string | undefined) => string,
  placeAt: PlaceAt,
  faults: Fault[],
): ApiToken[] {
  return Object.entries(fields.tokens).map(([id, { sha256, file, ...row }]): ApiToken => {
    if (sha256 === undefined && file === undefined) {
      faults.push(fault("CONFIG_KEY_MISSING", placeAt("tokens", id), "sha256 or file is missing"));
    } else if (sha256 !== undefined && file !== undefined) {
      const detail = "give either sha256 or file, not both";
      faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeAt("tokens", id, "file"), detail));
    }
    return { id, ...row, sha256: sha256?.toLowerCase() ?? "", file: absolute(file) };
  });
}

/** Reports rights that a client can escape by leaving its token out. */
function checkRights(
  { tokens, clients }: Pick<ApiAccess, "tokens" | "clients">,
  placeAt: PlaceAt,
  faults: Fault[],
): void {
  const holders = [
    ...tokens.map((token) => ({ ...token, path: ["tokens", token.id] })),
    ...clients.map((client) => ({ ...client, path: ["clients", client.name] })),
  ];
  const restricted = holders.find(({ rights }) => rights !== undefined);
  if (restricted) {
    const detail = `the rights of ${restricted.path[1]} can be bypassed, because local requests without a token may change everything: set loopbackRole to none or read`;
    faults.push(fault("CONFIG_API_RIGHTS_OPEN", placeAt(...restricted.path), detail));
  }
}

function decodeOidc(
  { oidc, publicUrl }: NodeFields["apiAccess"],
  absolute: (path: string | undefined) => string,
  placeAt: PlaceAt,
  faults: Fault[],
): OidcConfig | null {
  if (oidc === undefined) return null;
  if (publicUrl === undefined) {
    const detail =
      "publicUrl is missing: oidc needs it as the address to which browsers return after sign-in";
    faults.push(fault("CONFIG_KEY_MISSING", placeAt("oidc"), detail));
    return null;
  }

  const [issuer, consoleUrl] = [new URL(oidc.issuer), new URL(publicUrl)];
  const needsTls = "sign-in needs https://, except on loopback";
  if (!isConfidential(consoleUrl))
    faults.push(fault("CONFIG_VALUE", placeAt("publicUrl"), needsTls));
  if (!isConfidential(issuer))
    faults.push(fault("CONFIG_VALUE", placeAt("oidc", "issuer"), needsTls));
  // If it were given the URL of the discovery document, the OIDC library would not verify the
  // issuer.
  if (issuer.href.includes("/.well-known/")) {
    faults.push(
      fault(
        "CONFIG_VALUE",
        placeAt("oidc", "issuer"),
        "write the issuer without /.well-known/ and the path after it",
      ),
    );
  }

  return {
    ...oidc,
    secretFile: absolute(oidc.secretFile),
    ca: absolute(oidc.ca),
    groups: listPermissions(oidc.groups),
    consoleUrl: withFinalSlash(consoleUrl),
  };
}

const withFinalSlash = ({ origin, pathname }: URL): string =>
  origin + pathname.replace(/\/?$/, "/");

/** Whether requests to the URL are safe from eavesdropping: it uses HTTPS or loopback. */
function isConfidential({ protocol, hostname }: URL): boolean {
  return protocol === "https:" || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
}

/** Turns a mapping of names to permissions into a list. A bare role is short for `{ role }`. */
function listPermissions(rows: Readonly<Record<string, Role | Permission>>) {
  return Object.entries(rows).map(([name, row]): Permission & { readonly name: string } => {
    return typeof row === "string" ? { name, role: row } : { name, ...row };
  });
}
