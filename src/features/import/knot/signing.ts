// SPDX-License-Identifier: Apache-2.0
/**
 * Reads how Knot signs a zone: by `dnssec-signing` with a `policy`, or by the module onlinesign.
 * `../signing.ts` converts the result to Azimuth's options.
 */
import { resolve } from "node:path";
import { parseServer, printServer } from "../../../steering/resource/server-address.ts";
import { DAY_SECS } from "../../../steering/resource/signing.ts";
import { type Draft, note } from "../draft.ts";
import { type FormerSigner, parseImportedDuration, TIME_UNITS } from "../signing.ts";
import { type Block, isOn, readLastValue, type Section } from "./text.ts";

export const SIGNING_SECTIONS = ["policy", "keystore", "submission"];

/** Where Debian and the manual have the zones and the databases. */
export const STORAGE = "/var/lib/knot";

/**
 * The items of a policy that get no note: they are converted, follow from the imported keys, or are
 * determined by Azimuth itself.
 */
const POLICY_KEYS = new Set([
  "id",
  "comment",
  "keystore",
  "manual",
  "single-type-signing",
  "algorithm",
  "nsec3",
  "ksk-lifetime",
  "zsk-lifetime",
  "dnskey-ttl",
  "propagation-delay",
  "ksk-submission",
  "rrsig-lifetime",
  "rrsig-refresh",
  "zone-max-ttl",
  "signing-threads",
]);
const UNITS = { ...TIME_UNITS, M: 30 * DAY_SECS, y: 365 * DAY_SECS };

type Settings = Pick<Block, "items">;
const NOTHING: Settings = { items: new Map() };

/** Creates a function that returns how a zone is signed, or null if it is not. */
export function createSigners(draft: Draft, sections: readonly Section[]) {
  const listBlocks = (name: string) =>
    sections.filter((section) => section.name === name).flatMap((section) => section.blocks);
  const findById = (name: string, id: string): Settings =>
    listBlocks(name).findLast((block) => readLastValue(block, "id") === id) ?? NOTHING;

  const database = { items: new Map(listBlocks("database").flatMap(({ items }) => [...items])) };
  const keysFolder = resolve(
    readLastValue(database, "storage") || STORAGE,
    readLastValue(database, "kasp-db") || "keys",
  );
  const globalModules = findById("template", "default").items.get("global-module")?.values ?? [];

  return (zone: Settings): FormerSigner | null => {
    const modules = [...globalModules, ...(zone.items.get("module")?.values ?? [])];
    const isOnline = modules.some((name) => /^mod-onlinesign(?:\/|$)/.test(name));
    if (!isOn(readLastValue(zone, "dnssec-signing")))
      return isOnline ? { name: "knot-online", keys: keysFolder } : null;

    const id = readLastValue(zone, "dnssec-policy") || "default";
    const policy = findById("policy", id);
    const store = findById("keystore", readLastValue(policy, "keystore") || "default");
    const backend = store.items.get("backend");
    const isHardware = readLastValue(store, "backend").toLowerCase() === "pkcs11";
    if (isHardware)
      note(
        draft,
        backend!.at,
        "keys in PKCS #11 cannot be imported: roll them to a keystore of PEM files first",
      );

    const remotes = (
      findById("submission", readLastValue(policy, "ksk-submission")).items.get("parent")?.values ??
      []
    ).flatMap(
      (parentId) => findById("remotes", parentId).items.get("remote")?.values ?? [parentId],
    );
    return {
      name: id === "default" ? "knot" : id,
      keys: isHardware ? null : resolve(keysFolder, readLastValue(store, "config") || "keys"),
      ...readPolicySettings(draft, id, policy),
      parents: remotes.flatMap((remoteId) => firstAddress(findById("remote", remoteId))),
    };
  };
}

/** All addresses of a remote belong to one server, so the first is enough. */
function firstAddress({ items }: Settings): string[] {
  const [host = "", port = "53"] = items.get("address")?.values[0]?.split("@") ?? [];
  const address = parseServer(host, Number(port));
  return typeof address === "string" ? [] : [printServer(address)];
}

function readPolicySettings(draft: Draft, id: string, policy: Settings) {
  for (const { at, key, values } of policy.items.values()) {
    // A feature that is turned off needs no note, because Azimuth behaves that way too.
    if (POLICY_KEYS.has(key) || /^(?:off|false|0)$/i.test(values.at(-1) ?? "")) continue;
    note(draft, at, `policy ${id}: ${key} is not mapped`);
  }

  const readSecs = (key: string): number | undefined => {
    const [item, seconds] = [
      policy.items.get(key),
      parseImportedDuration(readLastValue(policy, key), UNITS),
    ];
    if (item && seconds === undefined) note(draft, item.at, `policy ${id}: ${key} is not a time`);
    return seconds;
  };

  const isManual = isOn(readLastValue(policy, "manual"));
  const rollsZsk = !isManual && !isOn(readLastValue(policy, "single-type-signing"));
  return {
    hasNsec3: isOn(readLastValue(policy, "nsec3")),
    validitySecs: readSecs("rrsig-lifetime"),
    refreshSecs: readSecs("rrsig-refresh"),
    zskSecs: rollsZsk ? (readSecs("zsk-lifetime") ?? 30 * DAY_SECS) : undefined,
    kskSecs: isManual ? undefined : readSecs("ksk-lifetime"),
    dnskeyTtlSecs: readSecs("dnskey-ttl"),
    marginSecs: readSecs("propagation-delay"),
  };
}
