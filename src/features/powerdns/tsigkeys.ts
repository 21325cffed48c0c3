// SPDX-License-Identifier: Apache-2.0
/**
 * TSIG keys. Those of the files are only listed; the others are rows of the store.
 *
 * Invariant
 *   G1  A secret is shown to the request that makes or sends it, and otherwise only to the role `admin`
 *       on a server that is no follower. Secrets of the files are never shown. No refusal has one.
 */
import { randomBytes } from "node:crypto";
import { isBase64 } from "../../base/common/text.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { MAC_SIZES, tsigAlgorithmOf, tsigAlgorithms } from "../../dns/protocol/tsig-record.ts";
import {
  putKey,
  type StoredKey,
  storedKeyId,
  TSIG_SCOPE,
} from "../../reconciler/desired/stored-keys.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import {
  type Fields,
  idOf,
  nameAt,
  nameOfId,
  Refusal,
  textAt,
} from "../../runtime/powerdns/fields.ts";
import { documentReply, NO_CONTENT } from "../../runtime/powerdns/protocol.ts";
import type { Write } from "../../state/store/transaction.ts";
import type { TsigKey, Zone } from "../../steering/resource/types.ts";
import { type Call, secretDocument } from "./call.ts";

/** Characters, as in the files. */
const SECRET_MAX = 1024;

type NamedKey = StoredKey & Pick<TsigKey, "name">;

/** Keys belong to no zone, so no rights cover them. */
function keysOf({ host, request }: Call): readonly TsigKey[] {
  if (request.rights !== undefined)
    throw new Refusal("TSIG keys need a token that is not limited by `rights`", 403);
  return host.configuration
    .desired()
    .keys.filter(({ isFromApi, secret }) => !isFromApi || secret !== "");
}

function keyOf(call: Call): TsigKey {
  const [keys, name] = [keysOf(call), nameOfId(call.request.params["key"] ?? "")];
  const key = keys.find((one) => one.name === name);
  if (key === undefined) throw new Refusal(`There is no key ${name}`, 404);
  return key;
}

function ownKeyOf(call: Call): TsigKey {
  const key = keyOf(call);
  if (key.isFromApi) return key;
  throw new Refusal(`The key ${key.name} comes from section keys of the configuration`);
}

const documentOf = ({ name, algorithm, secret }: NamedKey, showsSecret: boolean) => ({
  algorithm,
  id: idOf(name),
  key: showsSecret ? secret : "",
  name: name.slice(0, -1),
  type: "TSIGKey",
});

/** G1. The roles on a follower are given by its own operator, who may change no zone. */
function mayReadSecrets({ host, request }: Call): boolean {
  return request.role === "admin" && !("follow" in (host.data.node.cluster ?? {}));
}

export const listTsigKeys = (call: Call): Reply =>
  documentReply(keysOf(call).map((key) => documentOf(key, false)));

export function getTsigKey(call: Call): Reply {
  const key = keyOf(call);
  return documentReply(documentOf(key, key.isFromApi === true && mayReadSecrets(call)));
}

export async function createTsigKey(call: Call): Promise<Reply> {
  keysOf(call);
  const { name, algorithm, secret } = readKey(await secretDocument(call), 400);
  if (name === undefined || algorithm === undefined)
    throw new Refusal("A key needs name and algorithm");
  Object.assign(call.audited, { name, algorithm });
  const key = {
    name,
    algorithm,
    // RFC 8945 §8: as long as the hash.
    secret: secret ?? randomBytes(MAC_SIZES[algorithm]).toString("base64"),
  };
  await commit(call.host, () => {
    requireFree(call, name);
    return [putKey(name, key)];
  });
  return documentReply(documentOf(key, true), 201);
}

export async function changeTsigKey(call: Call): Promise<Reply> {
  keysOf(call);
  const given = readKey(await secretDocument(call), 422);
  const { secret, ...shown } = given;
  Object.assign(call.audited, shown, secret && { secret: "(replaced)" });
  let key: NamedKey | undefined;
  await commit(call.host, () => {
    const before = ownKeyOf(call);
    key = { ...before, ...given };
    if (key.name === before.name) return [putKey(key.name, key)];
    requireFree(call, key.name);
    requireUnused(call.host, before);
    return [putKey(before.name, null), putKey(key.name, key)];
  });
  return documentReply(documentOf(key!, secret !== undefined || mayReadSecrets(call)));
}

export async function deleteTsigKey(call: Call): Promise<Reply> {
  keysOf(call);
  await commit(call.host, () => {
    const key = ownKeyOf(call);
    requireUnused(call.host, key);
    return [putKey(key.name, null)];
  });
  return NO_CONTENT;
}

/** The fields that are not empty. `status` is that of PowerDNS for an unknown algorithm. */
function readKey(document: Fields, status: number): Partial<NamedKey> {
  const text = (field: string): string => textAt(document[field] ?? "", field);
  const [name, secret] = [text("name"), text("key")];
  if (secret !== "" && (secret.length > SECRET_MAX || !isBase64(secret))) {
    throw new Refusal(`key: must be base64 of at most ${SECRET_MAX} characters`);
  }
  const algorithm = tsigAlgorithmOf(text("algorithm"));
  if (algorithm === null && text("algorithm") !== "") {
    throw new Refusal(`algorithm: must be one of ${tsigAlgorithms.join(", ")}`, status);
  }
  return {
    ...(name !== "" && { name: nameToText(nameAt(name.replace(/\.?$/, "."), "name")) }),
    ...(algorithm !== null && { algorithm }),
    ...(secret !== "" && { secret }),
  };
}

function requireFree(call: Call, name: string): void {
  if (keysOf(call).some((key) => key.name === name))
    throw new Refusal(`The key ${name} exists already`, 409);
  const id = storedKeyId(name);
  if (call.host.configuration.desired().keys.some((key) => key.id === id && key.name !== name)) {
    throw new Refusal(`name: the configuration has another key with the id ${id}`);
  }
}

/** Transfers and updates would fail from then on, and nobody would be told. */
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

/** `plan` sees all earlier changes, and is called again after a conflict. */
async function commit({ store }: Host, plan: () => readonly Write[]): Promise<void> {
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
  const late = result.unserved.filter(({ isAbsent }) => !isAbsent).map(({ name }) => name);
  if (late.length > 0)
    throw new Refusal(`The change is saved, but not served by ${late.join(", ")}`, 503);
}
