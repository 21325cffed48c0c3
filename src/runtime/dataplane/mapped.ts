// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the shared memories of a server that uses XDP, so that the BPF program in the Linux
 * kernel can read them too. The pages of a BPF map are mapped over each buffer: table, plans,
 * control block, settings, rate limits and overload. Code that uses these buffers needs no change.
 *
 * Why not a copy for the program: every word would have to be written twice, and the copy would
 * need an order of its own. Instead the program is one more reader, and sees a publication at the
 * same time as the others.
 *
 * Invariants
 *   M1  A map allocates all its memory at once, used or not. So these memories are made only on
 *       servers where the program is enabled.
 *   M2  A map is put in place before anything is written to the buffer, because the previous
 *       content of the pages is lost.
 *
 * The buffers are those of WebAssembly memories: they begin at a page boundary, never move, and can
 * be passed to other threads.
 */

import { closeSync } from "node:fs";
import { getSystemErrorName } from "node:util";
import { SETTINGS_SIZE } from "../../base/layout/gen/settings.ts";
import { LIMIT_MEMORY_WORDS } from "../../serving/answer/limit.ts";
import { CONTROL_MEMORY_SIZE } from "../../serving/table/publish.ts";
import { XDP_PLAN_MIB } from "../../state/config/node/section.ts";
import type { SharedMemory } from "./memory.ts";
import { type MemoryMaps } from "./memory.ts";
import type { NativeAddon } from "./native-addon.ts";
import { OVERLOAD_MEMORY_SIZE } from "./overload.ts";

/**
 * The only part of WebAssembly that is needed. It is typed here because TypeScript declares it only
 * for browsers.
 */
const { Memory: PagedMemory } = (
  globalThis as unknown as {
    WebAssembly: {
      Memory: new (size: {
        initial: number;
        maximum: number;
        shared: true;
      }) => { readonly buffer: SharedArrayBuffer };
    };
  }
).WebAssembly;

const MIB = 1024 * 1024;
/** Size of a WebAssembly page in octets. */
const WASM_PAGE_SIZE = 65_536;

type BpfMemory = Pick<SharedMemory, keyof MemoryMaps | "maps">;

/**
 * Creates the memories that the BPF program shares, to be passed to `createMemory`. Returns a
 * message on failure.
 */
export function createBpfMemory(
  addon: NativeAddon,
  tableMiB: number,
  planMiB: number = XDP_PLAN_MIB.default,
): BpfMemory | string {
  const sizes = {
    table: tableMiB * MIB,
    plans: planMiB * MIB,
    control: CONTROL_MEMORY_SIZE,
    settings: SETTINGS_SIZE,
    limits: LIMIT_MEMORY_WORDS * 4,
    overload: OVERLOAD_MEMORY_SIZE,
  };

  const buffers = new Map<string, SharedArrayBuffer>();
  const maps = new Map<string, number>();
  for (const [name, size] of Object.entries(sizes)) {
    const pages = Math.ceil(size / WASM_PAGE_SIZE);
    const { buffer } = new PagedMemory({ initial: pages, maximum: pages, shared: true });
    const map = addon.layMemory(new Uint8Array(buffer), `azimuth_${name}`, 0);
    if (map < 0) {
      for (const descriptor of maps.values()) closeSync(descriptor);
      const code = getSystemErrorName(map);
      const remedy =
        code === "ENOMEM"
          ? "lower node.limits.tableMiB or xdpPlanMiB"
          : "allow the system call bpf, as docs/xdp.md shows";
      return `cannot create a BPF map of ${pages * WASM_PAGE_SIZE} bytes: ${code}; ${remedy}`;
    }

    buffers.set(name, buffer);
    maps.set(name, map);
  }

  return {
    ...(Object.fromEntries(buffers) as Record<keyof MemoryMaps, SharedArrayBuffer>),
    maps: Object.fromEntries(maps) as unknown as MemoryMaps,
  };
}
