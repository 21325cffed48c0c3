// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the TSIG keys that were made by API to those of the configuration files. This happens before
 * the zones of the API are added, since those may name the keys.
 *
 * Invariants
 *   T1  A key of the files hides a stored key of the same name or id. So the API cannot replace a
 *       secret of the operator. The exception is a key that the files mark with `fromApi`: it takes
 *       the secret of the stored one.
 *   T2  A store that cannot be read changes no key.
 */
import { hash } from "node:crypto";
import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Write } from "../../state/store/transaction.ts";
import type { DesiredState, TsigKey } from "../../steering/resource/types.ts";
import type { StoredZones } from "./stored-zones.ts";

/** The key of a row is the name of the TSIG key. Its value has the secret, and must never be shown. */
export const TSIG_SCOPE = "tsig-keys";

export interface StoredKey extends Pick<TsigKey, "algorithm" | "secret"> {
  /** The hash of the token that has set the secret. Without one, only `admin` may read it. */
  readonly setBy?: string | undefined;
}

export function putKey(name: string, key: StoredKey | null): Write {
  const fields = key && { algorithm: key.algorithm, secret: key.secret, setBy: key.setBy };
  const value = fields && Buffer.from(JSON.stringify(fields));
  return { kind: "put", scope: TSIG_SCOPE, key: name, value };
}

export function readStoredKey(reader: StoreReader, name: string): StoredKey | null {
  const value = reader.get({ scope: TSIG_SCOPE, key: name })?.value;
  return value ? decodeKey(value) : null;
}

const decodeKey = (value: Uint8Array): StoredKey => JSON.parse(Buffer.from(value).toString());

/**
 * The id by which settings refer to a key: `xfr.example.` gives `xfr.example`. A name that would not
 * be valid as an id in the files gives a hash.
 */
export function storedKeyId(name: string): string {
  const bare = name.slice(0, -1);
  return /^[a-z0-9][\w.-]{0,62}$/.test(bare) ? bare : `key-${hash("sha256", name).slice(0, 16)}`;
}

function readKeys(reader: StoreReader): readonly TsigKey[] {
  return reader.list(TSIG_SCOPE).map(({ key: name, value }) => {
    const { algorithm, secret } = decodeKey(value);
    return { id: storedKeyId(name), name, algorithm, secret, secretFile: "", isFromApi: true };
  });
}

/** Merges the stored keys into those of the files, which take precedence (T1). */
function mergeKeys(state: DesiredState, stored: readonly TsigKey[]): DesiredState {
  if (stored.length === 0) return state;

  const unmatched = new Map(stored.map((key) => [key.name, key]));
  const fileKeys = state.keys.map((key) => {
    const row = unmatched.get(key.name);
    unmatched.delete(key.name);
    return key.isFromApi && row ? { ...key, algorithm: row.algorithm, secret: row.secret } : key;
  });

  const ids = new Set(fileKeys.map(({ id }) => id));
  const keys = [...fileKeys, ...unmatched.values().filter(({ id }) => !ids.has(id))];
  return { ...state, keys: keys.sort((a, b) => (a.id < b.id ? -1 : 1)) };
}

/** Wraps `zones`, so that the stored keys are added to each state that is passed to it. */
export function withStoredKeys(zones: StoredZones, reader: () => StoreReader): StoredZones {
  let stored: readonly TsigKey[] = [];
  let isRead = false;
  // Adds the stored keys. It is replaced when they change, and until then gives the same object for
  // the same state.
  let addKeys = (state: DesiredState): DesiredState => state;
  /** Reads the stored keys. Returns true if they have changed. */
  const reloadKeys = (): boolean => {
    const before = stored;
    try {
      stored = readKeys(reader());
      isRead = true;
    } catch {
      // The keys stay as they are (T2). The error is logged where the zones are read.
      isRead = false;
    }

    if (sameValue(before, stored)) return false;
    addKeys = remembered((state: DesiredState) => mergeKeys(state, stored));
    return true;
  };

  return {
    ...zones,
    extend(state) {
      if (!isRead) reloadKeys();
      return zones.extend(addKeys(state));
    },
    take(changes) {
      const isDue =
        !isRead || changes === null || changes.some(({ scope }) => scope === TSIG_SCOPE);
      const haveKeysChanged = isDue && reloadKeys();
      const haveZonesChanged = zones.take(changes);
      return haveKeysChanged || haveZonesChanged;
    },
    /** These three look at other files than those in force, which need the keys too. */
    stage: (files) => zones.stage(files && addKeys(files)),
    preview: (next) => zones.preview(addKeys(next)),
    brokenBy: (next) => zones.brokenBy(addKeys(next)),
  };
}
