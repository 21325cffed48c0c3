// SPDX-License-Identifier: Apache-2.0
/**
 * Owns the descriptors of the XDP links in the main thread, so that they outlast the thread that makes
 * and uses them (src/runtime/dataplane/xdp/links.ts).
 */
import { closeSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { NativeAddon } from "../../../runtime/dataplane/native-addon.ts";
import type { XdpLink } from "../../../runtime/dataplane/threads.ts";
import {
  emptyLinks,
  linkToNative,
  listLinkDescriptors,
} from "../../../runtime/dataplane/xdp/dispatcher.ts";

export interface XdpLinks {
  list(): readonly XdpLink[];
  /** Replaces the list of links. All others are detached from their interfaces, and closed. */
  keepOnly(links: readonly XdpLink[]): void;
  /** Takes the program out of the links, without detaching them. */
  empty(): void;
  /** Closes the copies of this process. A link stays if systemd or the next server has it. */
  close(): void;
}

export function createXdpLinks(
  inherited: readonly XdpLink[],
  addon: Pick<NativeAddon, "detachLink" | "emptyLink"> | null,
  onChange: () => void,
): XdpLinks {
  let links = inherited;
  const keepOnly = (next: readonly XdpLink[]): void => {
    const before = links;
    links = next;

    const kept = new Set(listLinkDescriptors(next));
    for (const link of before) {
      if (!kept.has(link.descriptor)) addon?.detachLink(...linkToNative(link));
    }
    for (const descriptor of listLinkDescriptors(before)) {
      if (!kept.has(descriptor)) closeSync(descriptor);
    }
    if (!isDeepStrictEqual(next, before)) onChange();
  };

  return {
    list: () => links,
    keepOnly,
    empty: () => keepOnly(emptyLinks(links, addon)),
    close() {
      for (const descriptor of listLinkDescriptors(links)) closeSync(descriptor);
      links = [];
    },
  };
}
