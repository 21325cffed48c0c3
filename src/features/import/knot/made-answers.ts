// SPDX-License-Identifier: Apache-2.0
/** Answers that Knot makes or fetches for a zone. Its file does not have them, so they are lost. */
import { type Draft, note } from "../draft.ts";
import { type Block, type Item, isOn, lastOf } from "./text.ts";

/** `common`: the global modules. `proxies`: the blocks of mod-dnsproxy by id. */
export function noteMadeAnswers(
  draft: Draft,
  zone: string,
  items: ReadonlyMap<string, Item>,
  common: Item | undefined,
  proxies: ReadonlyMap<string, Block>,
): void {
  const lose = ({ at }: Item, maker: string): void => {
    const name = `names that ${maker} answers for`;
    note(draft, at, `zone ${zone}: ${name} are left out`, { kind: "lost", zone, name });
  };
  const reverse = items.get("reverse-generate");
  if (reverse !== undefined) lose(reverse, reverse.key);
  for (const item of [common ?? [], items.get("module") ?? []].flat()) {
    for (const value of item.values) {
      const [module, id = "default"] = value.split("/");
      const isProxied = module === "mod-dnsproxy" && reachesZones(proxies.get(id));
      if (isProxied || module === "mod-synthrecord" || module === "mod-whoami") lose(item, value);
    }
  }
}

/** By default a proxy gets only the queries for which Knot has no zone. */
const reachesZones = (proxy: Block | undefined): boolean =>
  proxy !== undefined &&
  (isOn(lastOf(proxy, "catch-nxdomain")) || !isOn(lastOf(proxy, "fallback") || "on"));
