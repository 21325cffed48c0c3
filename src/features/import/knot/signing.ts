// SPDX-License-Identifier: Apache-2.0
/** How Knot signs a zone: `dnssec-signing` with its `policy`, or the module onlinesign. */
import { resolve } from "node:path";
import { parseServer, printServer } from "../../../steering/resource/server-address.ts";
import { DAY_SECS } from "../../../steering/resource/signing.ts";
import { type Draft, note } from "../draft.ts";
import { type FormerSigner, secondsOf, TIME_UNITS } from "../signing.ts";
import { type Block, isOn, lastOf, type Section } from "./text.ts";

export const SIGNING_SECTIONS = ["policy", "keystore", "submission"];

/** Where Debian and the manual have the zones and the databases. */
export const STORAGE = "/var/lib/knot";

/** Of a policy: what is converted, what the keys decide, or what Azimuth observes by itself. */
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

/** Gives the function that tells how a zone is signed: null if it is not. */
export function createSigners(draft: Draft, sections: readonly Section[]) {
  const blocks = (name: string) =>
    sections.filter((one) => one.name === name).flatMap((one) => one.blocks);
  const byId = (name: string, id: string): Settings =>
    blocks(name).findLast((one) => lastOf(one, "id") === id) ?? NOTHING;
  const database = { items: new Map(blocks("database").flatMap(({ items }) => [...items])) };
  const keysFolder = resolve(
    lastOf(database, "storage") || STORAGE,
    lastOf(database, "kasp-db") || "keys",
  );
  const common = byId("template", "default").items.get("global-module")?.values ?? [];
  return (zone: Settings): FormerSigner | null => {
    const modules = [...common, ...(zone.items.get("module")?.values ?? [])];
    const isOnline = modules.some((one) => /^mod-onlinesign(?:\/|$)/.test(one));
    if (!isOn(lastOf(zone, "dnssec-signing")))
      return isOnline ? { name: "knot-online", keys: keysFolder } : null;
    const id = lastOf(zone, "dnssec-policy") || "default";
    const policy = byId("policy", id);
    const store = byId("keystore", lastOf(policy, "keystore") || "default");
    const backend = store.items.get("backend");
    const isHardware = lastOf(store, "backend").toLowerCase() === "pkcs11";
    if (isHardware)
      note(
        draft,
        backend!.at,
        "keys in PKCS #11 cannot be imported: roll them to a keystore of PEM files first",
      );
    const remotes = (
      byId("submission", lastOf(policy, "ksk-submission")).items.get("parent")?.values ?? []
    ).flatMap((one) => byId("remotes", one).items.get("remote")?.values ?? [one]);
    return {
      name: id === "default" ? "knot" : id,
      keys: isHardware ? null : resolve(keysFolder, lastOf(store, "config") || "keys"),
      ...settingsOf(draft, id, policy),
      parents: remotes.flatMap((one) => firstAddress(byId("remote", one))),
    };
  };
}

/** The addresses of a remote are those of one server. */
function firstAddress({ items }: Settings): string[] {
  const [host = "", port = "53"] = items.get("address")?.values[0]?.split("@") ?? [];
  const address = parseServer(host, Number(port));
  return typeof address === "string" ? [] : [printServer(address)];
}

function settingsOf(draft: Draft, id: string, policy: Settings) {
  for (const { at, key, values } of policy.items.values()) {
    // What is off is what happens here.
    if (POLICY_KEYS.has(key) || /^(?:off|false|0)$/i.test(values.at(-1) ?? "")) continue;
    note(draft, at, `policy ${id}: ${key} is not mapped`);
  }
  const secs = (key: string): number | undefined => {
    const [item, found] = [policy.items.get(key), secondsOf(lastOf(policy, key), UNITS)];
    if (item && found === undefined) note(draft, item.at, `policy ${id}: ${key} is not a time`);
    return found;
  };
  const isManual = isOn(lastOf(policy, "manual"));
  const rollsZsk = !isManual && !isOn(lastOf(policy, "single-type-signing"));
  return {
    hasNsec3: isOn(lastOf(policy, "nsec3")),
    validitySecs: secs("rrsig-lifetime"),
    refreshSecs: secs("rrsig-refresh"),
    zskSecs: rollsZsk ? (secs("zsk-lifetime") ?? 30 * DAY_SECS) : undefined,
    kskSecs: isManual ? undefined : secs("ksk-lifetime"),
    dnskeyTtlSecs: secs("dnskey-ttl"),
    marginSecs: secs("propagation-delay"),
  };
}
