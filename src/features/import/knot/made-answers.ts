// SPDX-License-Identifier: Apache-2.0
/**
 * Notes the answers that Knot synthesizes or proxies for a zone, such as those of mod-synthrecord.
 * They are not in the zone file, so the import loses them.
 */
import { type Draft, note } from "../draft.ts";
import { type Block, type Item, isOn, readLastValue } from "./text.ts";

/** `proxies` has the blocks of mod-dnsproxy by id. */
export function noteSynthesizedAnswers(
  draft: Draft,
  zone: string,
  items: ReadonlyMap<string, Item>,
  globalModules: Item | undefined,
  proxies: ReadonlyMap<string, Block>,
): void {
  const noteLost = ({ at }: Item, maker: string): void => {
    const name = `names that ${maker} answers for`;
    note(draft, at, `zone ${zone}: ${name} are left out`, { kind: "lost", zone, name });
  };

  const reverse = items.get("reverse-generate");
  if (reverse !== undefined) noteLost(reverse, reverse.key);

  for (const item of [globalModules ?? [], items.get("module") ?? []].flat()) {
    for (const value of item.values) {
      const [module, id = "default"] = value.split("/");
      const isProxied = module === "mod-dnsproxy" && reachesZones(proxies.get(id));
      if (isProxied || module === "mod-synthrecord" || module === "mod-whoami")
        noteLost(item, value);
    }
  }
}

/**
 * Whether a proxy also gets queries for local zones. By default it gets only those for which Knot
 * has no zone.
 */
const reachesZones = (proxy: Block | undefined): boolean =>
  proxy !== undefined &&
  (isOn(readLastValue(proxy, "catch-nxdomain")) || !isOn(readLastValue(proxy, "fallback") || "on"));
