// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and checks the secrets that the configuration keeps in separate files: those of TSIG keys,
 * cookies, tokens and webhooks. The keyring holds the TSIG secrets, and reads them whenever a
 * configuration comes into force. A "follower" is a server that copies a cluster's state without
 * voting in it. A path of "" means that no file is configured.
 *
 * Invariants
 *   K1  A file that cannot be read, or has no secret, changes nothing: the key in force stays, with
 *       its new rights. If there is none, the key is left out, and whatever requires it is refused.
 *   K2  No error and no warning contains a secret.
 *   K3  A follower may lack the file of a key that it does not use itself, so that the secret
 *       cannot be stolen there.
 */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { type Fault, fault } from "../../base/common/faults.ts";
import { COOKIE_SECRETS_MAX } from "../../base/layout/limits.ts";
import { readTextFile } from "../../base/system/text-file.ts";
import type { WantedKey } from "../../runtime/dataplane/transfer-wanted.ts";
import { readSecret } from "../../runtime/keys/seal.ts";
import { readClientSecret, readToken } from "../../runtime/net/token-file.ts";
import type { WebhookConfig } from "../../state/config/node/telemetry.ts";
import type { EdnsConfig, NodeConfig } from "../../state/config/node.ts";
import {
  parseBareSecret,
  parseCookieSecrets,
  parseTsigKeyName,
  parseTsigSecret,
  parseWebhookSecret,
  type SecretError,
} from "../../state/config/secret-text.ts";
import { findFollowerKeys, type KeyUsers } from "../../steering/resource/key-uses.ts";
import type { DesiredState, TsigKey } from "../../steering/resource/types.ts";

/** A larger file is not accepted as a secret. Octets. */
const FILE_SIZE_MAX = 4096;

export interface Keyring {
  /** Returns the usable keys with their secrets, and remembers them as the keys in force. */
  read(keys: readonly TsigKey[]): readonly WantedKey[];
}

/** `warn` is called once for each key whose secret could not be read. */
export function createKeyring(warn: (text: string) => void): Keyring {
  let inForce: ReadonlyMap<string, WantedKey> = new Map();
  let warned: ReadonlySet<string> = new Set();
  return {
    read(keys) {
      const warnings = new Set<string>();
      const usableKeys = keys
        .map((key) => readKey(key, inForce.get(key.id), warnings))
        .filter((key) => key !== null);

      // Only new warnings are logged. The keys are read with each change of a zone, and a follower
      // may lack one for good.
      for (const text of warnings) if (!warned.has(text)) warn(text);
      warned = warnings;
      inForce = new Map(usableKeys.map((key) => [key.id, key]));
      return usableKeys;
    },
  };
}

/** Returns null if the key cannot be used. `previous` is the key in force with the same id. */
function readKey(
  key: TsigKey,
  previous: WantedKey | undefined,
  warnings: Set<string>,
): WantedKey | null {
  const { id, name, algorithm } = key;
  // A key with `fromApi` has an empty secret if the API lacks it. Anybody could sign with that, and
  // a deleted key must not stay in force.
  if (key.isFromApi && key.secret === "") {
    warnings.add(`key ${id} is not used: it has fromApi, but the API has no key ${name}`);
    return null;
  }

  const secret = readTsigSecret(key);
  const rights = key.rights === undefined ? {} : { rights: key.rights };
  if (typeof secret === "string") {
    const octets = new Uint8Array(Buffer.from(secret, "base64"));
    return { id, name, algorithm, secret: octets, ...rights };
  }

  // The key keeps its previous secret, with the new rights (K1).
  const result = previous === undefined ? "is not used" : "keeps its previous secret";
  warnings.add(`key ${id} ${result}: ${placeText(key.secretFile, secret)}`);
  if (previous === undefined) return null;
  const { rights: _, ...kept } = previous;
  return { ...kept, ...rights };
}

/**
 * A fingerprint of the secret, by which servers compare their keys. It has three hexadecimal
 * digits, too few to confirm a guess, and is "" if the secret cannot be read.
 */
export function fingerprintTsigSecret(key: TsigKey): string {
  const secret = readTsigSecret(key);
  return typeof secret === "string"
    ? hash("sha256", Buffer.from(secret, "base64")).slice(0, 3)
    : "";
}

/**
 * The ids of the "spared" keys: those whose files this follower lacks and does not need (K3).
 * `readUsers` returns everything that uses keys.
 */
export function findSparedKeys(
  { cluster }: Pick<NodeConfig, "cluster">,
  keys: readonly TsigKey[],
  readUsers: () => KeyUsers,
): ReadonlySet<string> {
  if (!cluster || !("follow" in cluster)) return new Set();

  const absent = keys.filter(({ secretFile }) => secretFile !== "" && !existsSync(secretFile));
  if (absent.length === 0) return new Set();

  const needed = findFollowerKeys(readUsers());
  return new Set(absent.map(({ id }) => id).filter((id) => !needed.has(id)));
}

/**
 * Lists the secret files that have no usable secret, for `check` and at each reload. `readUsers`
 * may add the zones of the API.
 */
export function secretFaults(
  {
    node,
    state,
  }: {
    readonly node: Pick<
      NodeConfig,
      "edns" | "apiAccess" | "webhooks" | "otlp" | "databases" | "cluster" | "signing"
    >;
    readonly state: Pick<DesiredState, "keys" | "loads"> & KeyUsers;
  },
  readUsers = (): KeyUsers => state,
): readonly Fault[] {
  const tokens = [
    ...(node.apiAccess?.tokens ?? []).map(({ id, file }) => ({ what: `token ${id}`, file })),
    ...(node.databases ?? []).map(({ id, secretFile: file }) => ({ what: `database ${id}`, file })),
  ];
  if (node.otlp) tokens.push({ what: "otlp", file: node.otlp.tokenFile });

  const spared = findSparedKeys(node, state.keys, readUsers);
  return [
    ...sharedSecretFaults(state, spared),
    ...tokens.flatMap(tokenFaults),
    ...(node.webhooks ?? []).flatMap(webhookFaults),
    ...passwordFaults(node.cluster),
    ...signingFaults(node.signing?.secretFile ?? ""),
    ...clientSecretFaults(node.apiAccess?.oidc?.secretFile ?? ""),
    ...cookieFaults(node.edns.cookies.secretFile),
  ];
}

/** Checks the secrets outside section `node`. `spared` is the result of `findSparedKeys`. */
export function sharedSecretFaults(
  state: Pick<DesiredState, "keys" | "loads">,
  spared?: ReadonlySet<string>,
): Fault[] {
  const tokens = (state.loads ?? []).map(({ id, tokenFile }) => ({
    what: `load ${id}`,
    file: tokenFile,
  }));
  const ofKeys = state.keys.flatMap((key) =>
    spared?.has(key.id) ? reportSpared(key) : keyFaults(key),
  );
  return [...ofKeys, ...tokens.flatMap(tokenFaults)];
}

/** The prober and the API read these files again by themselves. */
function tokenFaults({ what, file }: { readonly what: string; readonly file: string }): Fault[] {
  if (file === "") return [];
  const token = readToken(file);
  return typeof token === "string"
    ? []
    : [secretFault(file, what, { line: 0, error: token.message })];
}

function clientSecretFaults(file: string): Fault[] {
  if (file === "") return [];
  const secret = readClientSecret(file);
  if (typeof secret === "string") return [];
  return [secretFault(file, "oidc", { line: 0, error: secret.message })];
}

function passwordFaults(cluster: NodeConfig["cluster"]): Fault[] {
  const file = cluster && "etcd" in cluster ? cluster.etcd.passwordFile : "";
  if (file === "") return [];
  const text = readText(file);
  return typeof text === "string" ? [] : [secretFault(file, "etcd", text)];
}

function signingFaults(file: string): Fault[] {
  if (file === "") return [];
  // Unlike the other readers, this one returns a string if it fails.
  const error = readSecret(file);
  return typeof error === "string" ? [secretFault(file, "signing", { line: 0, error })] : [];
}

function cookieFaults(file: string): Fault[] {
  if (file === "") return [];
  const secrets = readCookieSecrets(file);
  return "error" in secrets ? [secretFault(file, "cookies", secrets)] : [];
}

function webhookFaults({ id, secretFile }: WebhookConfig): Fault[] {
  if (secretFile === "") return [];
  const secret = readWebhookSecret(secretFile);
  return "error" in secret ? [secretFault(secretFile, `webhook ${id}`, secret)] : [];
}

export function readWebhookSecret(file: string): Uint8Array | SecretError {
  const text = readText(file);
  return typeof text === "string" ? parseWebhookSecret(text) : text;
}

/**
 * Checks the file of one key. Both sides sign with the key's name, so a secret under another name
 * verifies nothing.
 */
function keyFaults({ id, name, algorithm, secretFile }: TsigKey): Fault[] {
  if (secretFile === "") return [];
  const text = readText(secretFile);
  if (typeof text !== "string") return [secretFault(secretFile, `key ${id}`, text)];

  const secret = parseTsigSecret(text, algorithm);
  if (typeof secret !== "string") {
    const parseFault = secretFault(secretFile, `key ${id}`, secret);
    // A text of Base64 characters alone is still used as the secret, although it may be truncated.
    const isUsed = parseBareSecret(text) !== null;
    return [isUsed ? { ...parseFault, key: "SECRET_FILE_INCOMPLETE" } : parseFault];
  }

  const nameInFile = parseTsigKeyName(text);
  if (nameInFile === null || nameInFile === name) return [];
  const detail = `key ${id}: the file names the key ${nameInFile}, but the configuration has ${name}`;
  return [fault("SECRET_FILE_NAME", { file: secretFile, line: 0, column: 0 }, detail)];
}

function reportSpared({ id, secretFile: file }: TsigKey): Fault {
  const detail = `key ${id}: no such file, so the voters check updates with this key`;
  return fault("SECRET_FILE_ABSENT", { file, line: 0, column: 0 }, detail);
}

function secretFault(file: string, subject: string, { line, error }: SecretError): Fault {
  // Line 0 means the whole file, and then the column is 0 too.
  return fault("SECRET_FILE", { file, line, column: Math.min(line, 1) }, `${subject}: ${error}`);
}

/** Reads the hexadecimal secrets for cookies. An error names the place, and never a secret. */
export function cookieSecrets({ secretFile }: EdnsConfig["cookies"]): readonly string[] {
  const secrets = readCookieSecrets(secretFile);
  if ("error" in secrets) throw new Error(placeText(secretFile, secrets));
  return secrets;
}

function readCookieSecrets(file: string): readonly string[] | SecretError {
  const text = readText(file);
  const secrets = typeof text === "string" ? parseCookieSecrets(text) : text;
  if ("error" in secrets || secrets.length <= COOKIE_SECRETS_MAX) return secrets;
  return { line: 0, error: `the file has more than ${COOKIE_SECRETS_MAX} secrets` };
}

/** Returns the secret in base64. One that is written in the configuration was checked there. */
function readTsigSecret({ secret, secretFile, algorithm }: TsigKey): string | SecretError {
  if (secretFile === "") return secret;
  const text = readText(secretFile);
  if (typeof text !== "string") return text;
  const parsed = parseTsigSecret(text, algorithm);
  return typeof parsed === "string" ? parsed : (parseBareSecret(text) ?? parsed);
}

function readText(file: string): string | SecretError {
  const text = readTextFile(file, FILE_SIZE_MAX);
  return typeof text === "string" ? text : { line: 0, error: text.reason };
}

const placeText = (file: string, { line, error }: SecretError): string =>
  `${file}${line === 0 ? "" : `:${line}`}: ${error}`;
