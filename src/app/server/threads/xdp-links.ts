// SPDX-License-Identifier: Apache-2.0
/**
 * Owns the descriptors of the XDP links in the main thread, so that they outlast the thread that makes
 * and uses them (src/runtime/dataplane/xdp/links.ts).
 */
import { closeSync } from "node:fs";
import type { NativeAddon } from "../../../runtime/dataplane/native-addon.ts";
import type { XdpLink } from "../../../runtime/dataplane/threads.ts";

export interface XdpLinks {
  list(): readonly XdpLink[];
  /** Replaces the list of links. All others are detached from their interfaces, and closed. */
  keepOnly(links: readonly XdpLink[]): void;
  /** Closes the copies of this process. A link stays if systemd or the next server has it. */
  close(): void;
}

export function createXdpLinks(
  inherited: readonly XdpLink[],
  addon: Pick<NativeAddon, "detachLink"> | null,
  onChange: () => void,
): XdpLinks {
  let links = inherited;
  return {
    list: () => links,
    keepOnly(next) {
      const kept = new Set(next.map(({ descriptor }) => descriptor));
      const dropped = links.filter(({ descriptor }) => !kept.has(descriptor));
      const hasChanged = dropped.length > 0 || next.length !== links.length;
      links = next;

      for (const { descriptor } of dropped) {
        addon?.detachLink(descriptor);
        closeSync(descriptor);
      }
      if (hasChanged) onChange();
    },
    close() {
      for (const { descriptor } of links) closeSync(descriptor);
      links = [];
    },
  };
}
