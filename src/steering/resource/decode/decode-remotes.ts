// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes TSIG keys and remotes (other name servers). No error message or other text made here
 * contains a secret.
 */

import { type Fault, type FaultKey, fault } from "../../../base/common/faults.ts";
import { isBase64 } from "../../../base/common/text.ts";
import { asciiHost } from "../host.ts";
import type { Path, PlaceOf } from "../place.ts";
import type { KeyFields, RemoteFields } from "../schema/schema-transfer.ts";
import { parseServer, type ServerAddress } from "../server-address.ts";
import { suggestionText } from "../suggest.ts";
import type { Remote, TsigKey } from "../types.ts";
import { canonicalName } from "./decode-rows.ts";

export interface TransferContext {
  readonly placeOf: PlaceOf;
  readonly resolvePath: (path: string) => string;
  /** Findings are added here. */
  readonly faults: Fault[];
  /** The remotes that were decoded. */
  readonly remotes: ReadonlyMap<string, Remote>;
  /** All ids in the configuration, including those of broken rows. */
  readonly remoteIds: ReadonlySet<string>;
  /** The same for keys. */
  readonly keyIds: ReadonlySet<string>;
}

type FaultSink = Pick<TransferContext, "placeOf" | "faults">;

/** RFC 8945 §8: a secret should be as long as the output of the hash. */
const SECRET_OCTETS_MIN = 16;

export function decodeKey(
  id: string,
  fields: KeyFields,
  context: FaultSink & { readonly resolvePath: (path: string) => string },
): TsigKey {
  const { algorithm, secret, secretFile, rights, fromApi = false } = fields;
  const path = ["keys", id];

  // A key has exactly one source of its secret. The final `true` puts the fault at the key's id.
  if ([secret !== "", secretFile !== undefined, fromApi].filter(Boolean).length !== 1) {
    addFault(
      context,
      "CONFIG_KEYS_EXCLUSIVE",
      path,
      fromApi
        ? `key ${id} has fromApi, so it cannot have secret or secretFile`
        : `key ${id} needs either secret or secretFile`,
      true,
    );
  }

  if (secret !== "" && !isBase64(secret)) {
    addFault(
      context,
      "CONFIG_SECRET",
      [...path, "secret"],
      `the secret of key ${id} is not valid base64`,
    );
  } else if (secret !== "" && countBase64Octets(secret) < SECRET_OCTETS_MIN) {
    const detail = `the secret of key ${id} has fewer than ${SECRET_OCTETS_MIN} bytes`;
    addFault(context, "CONFIG_SECRET_SHORT", [...path, "secret"], detail);
  }

  if (algorithm === "hmac-md5") {
    const detail = `key ${id} uses hmac-md5; change to hmac-sha256 when its peers can`;
    addFault(context, "CONFIG_KEY_MD5", [...path, "algorithm"], detail);
  }

  return {
    id,
    name: canonicalName(fields.name ?? id),
    algorithm,
    secret,
    secretFile: secretFile === undefined ? "" : context.resolvePath(secretFile),
    ...(fromApi && { isFromApi: true }),
    ...(rights === undefined ? {} : { rights }),
  };
}

/** Four characters give three octets, and each `=` of padding removes one. */
function countBase64Octets(text: string): number {
  return (text.length / 4) * 3 - (/=*$/.exec(text)?.[0].length ?? 0);
}

export function decodeRemote(
  id: string,
  fields: RemoteFields,
  context: FaultSink & { readonly resolvePath: (path: string) => string },
): Remote {
  const { resolvePath } = context;
  const { key, source, tls } = fields;
  // The default ports of DNS and of DNS over TLS.
  const port = tls === undefined ? 53 : 853;
  const addresses = fields.addresses
    .map((text) => parseServer(text, port))
    .filter((server): server is ServerAddress => typeof server !== "string");
  const ca = tls?.ca === undefined ? null : resolvePath(tls.ca);

  // This server's own certificate and key, which must be given together.
  const clientIdentity =
    tls?.certificate === undefined || tls.key === undefined
      ? null
      : { own: { certificate: resolvePath(tls.certificate), key: resolvePath(tls.key) } };
  if (clientIdentity === null && (tls?.certificate ?? tls?.key) !== undefined) {
    const missing = tls!.key === undefined ? "key" : "certificate";
    addFault(context, "CONFIG_KEY_MISSING", ["remotes", id, "tls"], `${missing} is missing`);
  }

  return {
    id,
    addresses,
    key: key ?? null,
    source: source ?? null,
    tls:
      tls === undefined
        ? null
        : { hostname: asciiHost(tls.hostname) ?? tls.hostname, ca, ...clientIdentity },
  };
}

export function checkRemoteReference(id: string, path: Path, context: TransferContext): void {
  if (context.remoteIds.has(id)) return;
  const suggestion = suggestionText(id, context.remoteIds);
  addFault(
    context,
    "CONFIG_REFERENCE",
    path,
    `there is no remote ${JSON.stringify(id)}${suggestion}`,
  );
}

export function addFault(
  { placeOf, faults }: FaultSink,
  key: FaultKey,
  path: Path,
  detail: string,
  atKey = false,
): void {
  faults.push(fault(key, placeOf(path, atKey ? "key" : undefined), detail));
}
