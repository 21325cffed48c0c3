// SPDX-License-Identifier: Apache-2.0
/**
 * The `tsigkeys` operations of the PowerDNS API. Keys from the configuration files can only be
 * listed and read; keys that the API creates are rows of the store. operations.ts registers each
 * export under its name.
 *
 * Invariant
 *   G1  A secret is shown only to the role `admin` and to the token that has set it, and not on a
 *       follower. That token is known by its hash, since a later one may get its name. Secrets from
 *       the files are never shown. No error message contains a secret.
 */
import { randomBytes } from "node:crypto";
import { isBase64 } from "../../base/common/text.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { MAC_SIZES, parseTsigAlgorithm, tsigAlgorithms } from "../../dns/protocol/tsig-record.ts";
import {
  putKey,
  readStoredKey,
  type StoredKey,
  storedKeyId,
  TSIG_SCOPE,
} from "../../reconciler/desired/stored-keys.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import {
  type Fields,
  nameAt,
  nameOfId,
  nameToPowerDnsId,
  Refusal,
  textAt,
} from "../../runtime/powerdns/fields.ts";
import { documentReply, NO_CONTENT } from "../../runtime/powerdns/protocol.ts";
import type { Write } from "../../state/store/transaction.ts";
import type { TsigKey, Zone } from "../../steering/resource/types.ts";
import { type Call, parseSecretBody, readQueryParameter } from "./call.ts";

/** The most characters of a secret, as in the configuration files. */
const SECRET_MAX = 1024;

type NamedKey = StoredKey & Pick<TsigKey, "name">;

/**
 * Lists the keys, or refuses a token with limited rights, because keys belong to no zone. Some
 * callers use it only for that check.
 */
function requireKeyList({ host, request }: Call): readonly TsigKey[] {
  if (request.rights !== undefined)
    throw new Refusal("TSIG keys need a token that is not limited by `rights`", 403);
  // A key of the API with an empty secret is only named in the files; the store does not have it.
  return host.configuration
    .desired()
    .keys.filter(({ isFromApi, secret }) => !isFromApi || secret !== "");
}

function requireKey(call: Call): TsigKey {
  const [keys, name] = [requireKeyList(call), nameOfId(call.request.params["key"] ?? "")];
  const key = keys.find((candidate) => candidate.name === name);
  if (key === undefined) throw new Refusal(`There is no key ${name}`, 404);
  return key;
}

function requireApiKey(call: Call): TsigKey {
  const key = requireKey(call);
  if (key.isFromApi) return key;
  throw new Refusal(`The key ${key.name} comes from section keys of the configuration`);
}

const makeKeyDocument = ({ name, algorithm }: NamedKey, secret: string | null) => ({
  algorithm,
  id: nameToPowerDnsId(name),
  key: secret ?? "",
  /** PowerDNS shows the name without its final dot. */
  name: name.slice(0, -1),
  type: "TSIGKey",
});

/**
 * Returns the secret if the caller may read it (G1), or null. A follower shows none, because its
 * roles are granted by its own operator, who may not change any zone.
 */
function findReadableSecret({ host, request }: Call, { name, isFromApi }: TsigKey): string | null {
  if (!isFromApi || "follow" in (host.data.node.cluster ?? {})) return null;

  const row = readStoredKey(host.store.reader, name);
  const { role, tokenHash } = request;
  const isSetter = role === "operate" && tokenHash !== undefined && row?.setBy === tokenHash;
  return row !== null && (role === "admin" || isSetter) ? row.secret : null;
}

export const listTsigKeys = (call: Call): Reply =>
  documentReply(requireKeyList(call).map((key) => makeKeyDocument(key, null)));

/**
 * Refuses a caller that may not read the secret, because Terraform would store an empty one from a
 * data source or an import. It sends `algorithm` only for a key that it manages, and then keeps the
 * secret that it has. So any token can make a plan.
 */
export function getTsigKey(call: Call): Reply {
  const key = requireKey(call);
  const secret = findReadableSecret(call, key);
  if (secret !== null || readQueryParameter(call, "algorithm") !== undefined)
    return documentReply(makeKeyDocument(key, secret));

  const reason = key.isFromApi
    ? "needs the role admin or the token that has set it, and is not shown on a follower"
    : "comes from the configuration, and is never shown";
  throw new Refusal(
    `The secret of ${key.name} ${reason}. The list of keys has the other fields.`,
    403,
  );
}

export async function createTsigKey(call: Call): Promise<Reply> {
  requireKeyList(call);
  const { name, algorithm, secret } = readKeyFields(await parseSecretBody(call), 400);
  if (name === undefined || algorithm === undefined)
    throw new Refusal("A key needs name and algorithm");
  Object.assign(call.audited, { name, algorithm });

  const key = {
    name,
    algorithm,
    // A generated secret is as long as the hash (RFC 8945 §8).
    secret: secret ?? randomBytes(MAC_SIZES[algorithm]).toString("base64"),
    setBy: call.request.tokenHash,
  };

  await commitKeyChange(call.host, () => {
    requireFreeName(call, name);
    return [putKey(name, key)];
  });
  return documentReply(makeKeyDocument(key, key.secret), 201);
}

export async function changeTsigKey(call: Call): Promise<Reply> {
  requireKeyList(call);
  const fields = readKeyFields(await parseSecretBody(call), 422);
  const { secret, ...publicFields } = fields;
  Object.assign(call.audited, publicFields, secret && { secret: "(replaced)" });

  let key: (TsigKey & StoredKey) | undefined;
  await commitKeyChange(call.host, () => {
    const before = requireApiKey(call);
    const setBy = secret
      ? call.request.tokenHash
      : readStoredKey(call.host.store.reader, before.name)?.setBy;
    key = { ...before, ...fields, setBy };
    if (key.name === before.name) return [putKey(key.name, key)];
    requireFreeName(call, key.name);
    requireUnused(call.host, before);
    return [putKey(before.name, null), putKey(key.name, key)];
  });
  return documentReply(makeKeyDocument(key!, secret ?? findReadableSecret(call, key!)));
}

export async function deleteTsigKey(call: Call): Promise<Reply> {
  requireKeyList(call);
  await commitKeyChange(call.host, () => {
    const key = requireApiKey(call);
    requireUnused(call.host, key);
    return [putKey(key.name, null)];
  });
  return NO_CONTENT;
}

/**
 * Reads the fields of a request that are not empty. `status` is the one with which PowerDNS refuses
 * an unknown algorithm.
 */
function readKeyFields(document: Fields, status: number): Partial<NamedKey> {
  const readText = (field: string): string => textAt(document[field] ?? "", field);
  const [name, secret] = [readText("name"), readText("key")];
  if (secret !== "" && (secret.length > SECRET_MAX || !isBase64(secret))) {
    throw new Refusal(`key: must be base64 of at most ${SECRET_MAX} characters`);
  }

  const algorithm = parseTsigAlgorithm(readText("algorithm"));
  if (algorithm === null && readText("algorithm") !== "") {
    throw new Refusal(`algorithm: must be one of ${tsigAlgorithms.join(", ")}`, status);
  }

  return {
    /** The final dot of the name is optional. */
    ...(name !== "" && { name: nameToText(nameAt(name.replace(/\.?$/, "."), "name")) }),
    ...(algorithm !== null && { algorithm }),
    ...(secret !== "" && { secret }),
  };
}

function requireFreeName(call: Call, name: string): void {
  if (requireKeyList(call).some((key) => key.name === name))
    throw new Refusal(`The key ${name} exists already`, 409);
  const id = storedKeyId(name);
  if (call.host.configuration.desired().keys.some((key) => key.id === id && key.name !== name)) {
    throw new Refusal(`name: the configuration has another key with the id ${id}`);
  }
}

/**
 * Refuses to remove a key that is in use, because transfers and updates would then fail without
 * notice.
 */
function requireUnused({ configuration, storedZones }: Host, { id, name }: TsigKey): void {
  const { zones, remotes } = configuration.desired();
  const usesKey = ({
    apex,
    transfer: {
      allowTransfer,
      allowUpdate,
      allowNotify,
      allowQuery = [],
      allowUpdateForwarding = [],
    },
  }: Zone): boolean =>
    storedZones.rowOf(apex)?.settings?.key === id ||
    [allowTransfer, allowUpdate, allowNotify, allowQuery, allowUpdateForwarding].some((rules) =>
      rules.some(({ key }) => key === id),
    );

  const user =
    Iterator.from(zones).find(usesKey)?.apex ?? remotes.find(({ key }) => key === id)?.id;
  if (user !== undefined) throw new Refusal(`The key ${name} is still used by ${user}`);
}

/**
 * Commits the writes that `plan` returns, and waits until they are served. `plan` sees all earlier
 * changes, and is called again after a conflict.
 */
async function commitKeyChange({ store }: Host, plan: () => readonly Write[]): Promise<void> {
  const result = await store.commit<unknown>(() => {
    try {
      return { transaction: { reads: [{ scope: TSIG_SCOPE, prefix: "" }], writes: plan() } };
    } catch (error) {
      return { declined: error };
    }
  });

  if (result.kind === "declined") throw result.value;
  if (result.kind === "unavailable")
    throw new Refusal(`Keys cannot be changed now: ${result.reason}`, 503);

  const failingServers = result.unserved
    .filter(({ isAbsent }) => !isAbsent)
    .map(({ name }) => name);
  if (failingServers.length > 0)
    throw new Refusal(`The change is saved, but not served by ${failingServers.join(", ")}`, 503);
}
