// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the transfer settings of a zone, and their defaults in `zoneDefaults`. decode-access.ts
 * decodes the access lists among them.
 */

import { DEFAULTS, expandDefaultEntries } from "../added-lists.ts";
import type { Path } from "../place.ts";
import type { ZoneDefaultsFields } from "../schema/schema-transfer.ts";
import type { AccessRule, NsNotify, ZoneTransfer } from "../types.ts";
import { decodeAccessList, decodeForwarding, decodeQueryList } from "./decode-access.ts";
import { addFault, checkRemoteReference, type TransferContext } from "./decode-remotes.ts";

/** The meaning of `notifyNs: true`. */
const PLAIN_NS_NOTIFY: NsNotify = { port: 53, primary: false };

/** The default permissions of zones. */
export type AccessDefaults = Pick<
  ZoneTransfer,
  ClosedList | "allowQuery" | "allowUpdateForwarding"
>;

/** The lists that admit nobody if they are not given. */
type ClosedList = "allowTransfer" | "allowNotify" | "allowUpdate";

/**
 * Decodes a zone's transfer settings, with `defaults` for the keys that it lacks. `lists` are the
 * decoded access lists of `defaults`. The settings for a catalog's members are decoded in
 * decode-catalog.ts.
 */
export function decodeTransfer(
  fields: ZoneDefaultsFields & { primaries?: readonly string[] | undefined },
  defaults: ZoneDefaultsFields,
  lists: AccessDefaults,
  path: Path,
  context: TransferContext,
): ZoneTransfer {
  const { primaries = [] } = fields;
  // In `notify` and `allowTransfer`, the entry DEFAULTS stands for the list of the defaults, so
  // that a zone can add to it.
  const notify = expandDefaultEntries(fields, defaults).notify ?? defaults.notify ?? [];
  primaries.forEach((id, i) => {
    checkRemoteReference(id, [...path, "primaries", i], context);
  });

  // A list that is not written is inherited. A written one replaces the default rules; if
  // `allowTransfer` has the entry DEFAULTS, they are appended instead.
  const decodeList = (key: ClosedList): readonly AccessRule[] => {
    const written = fields[key];
    if (written === undefined) return lists[key];
    const rows = key === "allowTransfer" ? written.filter((row) => row !== DEFAULTS) : written;
    const rules = decodeAccessList(rows, [...path, key], context);
    return rows.length < written.length ? [...rules, ...lists[key]] : rules;
  };

  fields.notify?.forEach((id, i) => {
    if (id !== DEFAULTS) checkRemoteReference(id, [...path, "notify", i], context);
  });

  const allowUpdate = decodeList("allowUpdate");
  const keylessIndex = allowUpdate.findIndex((rule) => rule.key === null);
  if (keylessIndex >= 0) {
    const listOwnerPath = fields.allowUpdate === undefined ? ["zoneDefaults"] : path;
    const detail = `allowUpdate[${keylessIndex}] has no key, so anybody who can forge an address could change the zone`;
    addFault(
      context,
      "CONFIG_UPDATE_OPEN",
      [...listOwnerPath, "allowUpdate", keylessIndex],
      detail,
    );
  }
  if (primaries.length > 0 && allowUpdate.length > 0) {
    const detail =
      "a zone with primaries cannot have allowUpdate, because it accepts changes only from its primaries";
    addFault(context, "CONFIG_KEYS_EXCLUSIVE", [...path, "primaries"], detail);
  }

  const notifyNs = fields.notifyNs ?? defaults.notifyNs ?? false;
  const groups = [...new Set(fields.catalogGroups ?? defaults.catalogGroups)].sort();
  const zonemd = fields.zonemd ?? defaults.zonemd ?? "off";
  const allowQuery =
    fields.allowQuery === undefined
      ? lists.allowQuery
      : decodeQueryList(fields.allowQuery, path, context);

  return {
    primaries,
    notify,
    ...(allowQuery && { allowQuery }),
    ...(notifyNs === false ? {} : { notifyNs: notifyNs === true ? PLAIN_NS_NOTIFY : notifyNs }),
    ...(groups.length === 0 ? {} : { catalogGroups: groups }),
    ...(zonemd !== "off" && { zonemd }),
    catalog: null,
    allowUpdate,
    ...decodeForwarding(fields, lists, path, context),
    allowTransfer: decodeList("allowTransfer"),
    allowNotify: decodeList("allowNotify"),
    steered: fields.transferSteered ?? defaults.transferSteered ?? "refuse",
  };
}

/** The defaults are checked and decoded once, and not for each zone. */
export function decodeDefaults(
  defaults: ZoneDefaultsFields,
  context: TransferContext,
): AccessDefaults {
  defaults.notify?.forEach((id, i) => {
    checkRemoteReference(id, ["zoneDefaults", "notify", i], context);
  });

  const decodeList = (key: ClosedList): readonly AccessRule[] =>
    decodeAccessList(defaults[key] ?? [], ["zoneDefaults", key], context);
  const allowTransfer = decodeList("allowTransfer");
  const allowNotify = decodeList("allowNotify");
  const allowQuery = decodeQueryList(defaults.allowQuery, ["zoneDefaults"], context);
  const allowUpdate = decodeList("allowUpdate");
  const forwarding = decodeForwarding(defaults, {}, ["zoneDefaults"], context);

  return {
    allowTransfer,
    allowNotify,
    allowUpdate,
    ...forwarding,
    ...(allowQuery && { allowQuery }),
  };
}
