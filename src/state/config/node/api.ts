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
  /** For the self-signed certificate; not given for none. */
  readonly names?: readonly string[];
  /** Absolute path, or "". */
  readonly clientCa: string;
  readonly clients: readonly (Permission & { readonly name: string })[];
  readonly tokens: readonly ApiToken[];
  readonly requestsPerSecond: number;
  /** Missing in what a version without it has kept: nothing. */
  readonly withoutToken?: OpenToAll;
  /** Missing likewise: operate. */
  readonly loopbackRole?: LoopbackRole;
  /** Scheme, host and port of `publicUrl`; missing or "" for none. */
  readonly publicOrigin?: string;
  /** Not given: nobody signs in by OpenID Connect. */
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
  /** Not given: all that the role allows. */
  readonly rights?: Rights | undefined;
}

export interface ApiToken extends Permission {
  readonly id: string;
  /** Hexadecimal, lower case, or "". */
  readonly sha256: string;
  /** Absolute path, or "". */
  readonly file: string;
}

/** For a configuration that was kept by a version without this section. */
export const NO_ACCESS: ApiAccess = {
  files: null,
  clientCa: "",
  clients: [],
  tokens: [],
  requestsPerSecond: 100,
};

/** Null if the API is off. `*` is IPv6 and IPv4 by one socket. */
export function decodeApi(text: string): ListenAddress | null {
  if (text === "off") return null;
  const parsed = parseListen(text);
  return typeof parsed === "string" ? null : (parsed.at(-1) ?? null);
}

export function decodeApiAccess(
  { api, apiAccess: fields }: NodeFields,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): ApiAccess {
  const at = (...path: readonly string[]) => placeOf(["node", "apiAccess", ...path]);
  const { certificate, key, clientCa } = fields;
  const absolute = (path: string | undefined): string =>
    path === undefined ? "" : resolvePath(path);
  if ((certificate === undefined) !== (key === undefined)) {
    const missing = key === undefined ? "key" : "certificate";
    faults.push(fault("CONFIG_KEY_MISSING", at(), `${missing} is missing`));
  }
  const names = fields.names.map((name) => asciiHost(name) ?? name);
  if (names.length > 0 && certificate !== undefined) {
    faults.push(
      fault(
        "CONFIG_NO_EFFECT",
        at("names"),
        "`names` has no effect with `certificate`: it applies only to the self-signed certificate",
      ),
    );
  }
  const clients = listPermissions(fields.clients);
  if (clients.length > 0 && clientCa === undefined) {
    faults.push(fault("CONFIG_KEY_MISSING", at("clients"), "clientCa is missing"));
  }
  const tokens = Object.entries(fields.tokens).map(([id, { sha256, file, ...row }]): ApiToken => {
    if (sha256 === undefined && file === undefined) {
      faults.push(fault("CONFIG_KEY_MISSING", at("tokens", id), "sha256 or file is missing"));
    } else if (sha256 !== undefined && file !== undefined) {
      const detail = "give either sha256 or file, not both";
      faults.push(fault("CONFIG_KEYS_EXCLUSIVE", at("tokens", id, "file"), detail));
    }
    return { id, ...row, sha256: sha256?.toLowerCase() ?? "", file: absolute(file) };
  });
  const listen = decodeApi(api);
  const holders = [
    ...tokens.map((one) => ({ ...one, path: ["tokens", one.id] })),
    ...clients.map((one) => ({ ...one, path: ["clients", one.name] })),
  ];
  const limited = holders.find(({ rights }) => rights !== undefined);
  if (listen !== null && isLoopback(listen) && fields.loopbackRole === "operate" && limited) {
    const detail = `the rights of ${limited.path[1]} can be bypassed, because local requests without a token may change everything: set loopbackRole to none or read`;
    faults.push(fault("CONFIG_API_RIGHTS_OPEN", at(...limited.path), detail));
  }
  const reader = holders.find(({ role, rights }) => role === "read" && rights === undefined);
  if (listen !== null && reader !== undefined && !hasReporter({ tokens, clients })) {
    const detail = `${reader.path[1]} has only the role read, but may report latencies, which change where clients are sent. To prevent that, add a token with the role report`;
    faults.push(fault("CONFIG_API_READ_REPORTS", at(...reader.path), detail));
  }
  const oidc = decodeOidc(fields, absolute, at, faults);
  if (oidc !== null && listen !== null && isLoopback(listen) && fields.loopbackRole === "operate") {
    const detail =
      "with oidc, set loopbackRole to none or read; otherwise local requests can make changes without signing in";
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", at("oidc"), detail));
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
    withoutToken: fields.withoutToken,
    loopbackRole: fields.loopbackRole,
    publicOrigin: URL.parse(fields.publicUrl ?? "")?.origin ?? "",
    ...(oidc && { oidc }),
  };
}

function decodeOidc(
  { oidc, publicUrl }: NodeFields["apiAccess"],
  absolute: (path: string | undefined) => string,
  at: (...path: readonly string[]) => ReturnType<PlaceOf>,
  faults: Fault[],
): OidcConfig | null {
  if (oidc === undefined) return null;
  if (publicUrl === undefined) {
    const detail =
      "publicUrl is missing: oidc needs it as the address to which browsers return after sign-in";
    faults.push(fault("CONFIG_KEY_MISSING", at("oidc"), detail));
    return null;
  }

  const [issuer, home] = [new URL(oidc.issuer), new URL(publicUrl)];
  const needsTls = "sign-in needs https://, except on loopback";
  if (!isConfidential(home)) faults.push(fault("CONFIG_VALUE", at("publicUrl"), needsTls));
  if (!isConfidential(issuer)) faults.push(fault("CONFIG_VALUE", at("oidc", "issuer"), needsTls));
  // Given the address of the document itself, the library would not compare the issuer.
  if (issuer.href.includes("/.well-known/")) {
    faults.push(
      fault(
        "CONFIG_VALUE",
        at("oidc", "issuer"),
        "write the issuer without /.well-known/ and the path after it",
      ),
    );
  }

  return {
    ...oidc,
    secretFile: absolute(oidc.secretFile),
    ca: absolute(oidc.ca),
    groups: listPermissions(oidc.groups),
    consoleUrl: home.origin + home.pathname.replace(/\/?$/, "/"),
  };
}

/** Whether no network sees what is sent there. */
function isConfidential({ protocol, hostname }: URL): boolean {
  return protocol === "https:" || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
}

/** A role alone is the short form. */
function listPermissions(rows: Readonly<Record<string, Role | Permission>>) {
  return Object.entries(rows).map(([name, row]): Permission & { readonly name: string } => {
    return typeof row === "string" ? { name, role: row } : { name, ...row };
  });
}

/** Whether a token or a client has the role `report`. */
export function hasReporter({ tokens, clients }: Pick<ApiAccess, "tokens" | "clients">): boolean {
  return [...tokens, ...clients].some(({ role }) => role === "report");
}
