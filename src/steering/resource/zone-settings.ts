// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes and validates the settings of a zone that was created by API. They mean the same as in a
 * row of `zones`, with `zoneDefaults` for those that are not given. Other servers may also be given
 * by address.
 */
import type { Fault } from "../../base/common/faults.ts";
import { addressToRemoteId } from "./address-remote.ts";
import { keepOpenList } from "./decode/decode-access.ts";
import type { TransferContext } from "./decode/decode-remotes.ts";
import { decodeDefaults, decodeTransfer } from "./decode/decode-transfer.ts";
import type { ZoneDefaultsFields } from "./schema/schema-transfer.ts";
import { type Dnssec, readDnssec } from "./signing.ts";
import { suggestionText } from "./suggest.ts";
import type { DesiredState, ZoneTransfer } from "./types.ts";

export interface ZoneSettings extends ZoneDefaultsFields {
  /** Ids of remotes, or addresses. With any, the zone is a secondary. */
  readonly primaries?: readonly string[] | undefined;
  /** Id of the TSIG key for the servers that are given by address. */
  readonly key?: string | undefined;
  /** The zone is a catalog, whose members get these settings. */
  readonly catalog?: boolean | undefined;
}

/** The parts of a configuration that settings refer to. */
export type SettingsBasis = Pick<DesiredState, "keys" | "remotes" | "signing" | "zoneDefaults">;

export interface DecodedSettings extends Dnssec {
  /** Present even with errors. An unknown reference then allows nothing. */
  readonly transfer: ZoneTransfer;
  readonly strict: boolean;
  /** `field` is a path in the settings, such as `notify.0`. */
  readonly errors: readonly { readonly field: string; readonly detail: string }[];
}

/** The default of `zoneTemplate.ttlSecs`. */
export const TEMPLATE_TTL_SECS = 3600;

export const hasPrimaries = ({ primaries = [] }: ZoneSettings): boolean => primaries.length > 0;

export function decodeApiZoneSettings(
  settings: ZoneSettings,
  basis: SettingsBasis,
): DecodedSettings {
  const defaults: ZoneDefaultsFields = basis.zoneDefaults ?? {};
  const remotes = new Map(basis.remotes.map((remote) => [remote.id, remote]));
  const remoteIds = new Set(remotes.keys());
  const keyIds = new Set(basis.keys.map(({ id }) => id));
  const faults: Fault[] = [];
  const context: TransferContext = {
    faults,
    remotes,
    remoteIds,
    keyIds,
    placeOf: (path) => ({ file: path.join("."), line: 0, column: 0 }),
    resolvePath: (path) => path,
  };
  const lists = decodeDefaults(defaults, { ...context, faults: [] });

  const { key } = settings;
  const toRemoteId = (text: string): string => {
    const id = remotes.has(text) ? null : addressToRemoteId(text, key);
    if (id !== null) remoteIds.add(id);
    return id ?? text;
  };
  const fields = {
    ...settings,
    primaries: settings.primaries?.map(toRemoteId),
    notify: settings.notify?.map(toRemoteId),
    // A default `allowUpdate` would conflict with `primaries`, so a secondary does not inherit it.
    allowUpdate: settings.allowUpdate ?? (hasPrimaries(settings) ? [] : undefined),
  };
  const transfer = decodeTransfer(fields, defaults, lists, [], context);

  const errors = faults.map(({ place, detail }) => ({ field: place.file, detail }));
  if (key !== undefined && !keyIds.has(key)) {
    const detail = `there is no key ${JSON.stringify(key)}${suggestionText(key, keyIds)}`;
    errors.push({ field: "key", detail });
  }

  const strict = settings.strict ?? defaults.strict ?? false;
  const dnssec = readDnssec(settings.dnssec ?? defaults.dnssec, basis.signing);
  if (typeof dnssec === "string") errors.push({ field: "dnssec", detail: dnssec });

  const zoneSettings = { transfer, strict, ...(typeof dnssec !== "string" && dnssec) };
  if (!settings.catalog) return { ...zoneSettings, errors };

  if (!hasPrimaries(settings)) errors.push({ field: "catalog", detail: "needs primaries" });
  // As in the files, a catalog's `dnssec` applies only to its members.
  return {
    transfer: {
      ...keepOpenList(transfer, settings.allowQuery),
      catalog: { members: zoneSettings, groups: [] },
    },
    strict,
    errors,
  };
}
