// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the XDP program attached to the interfaces with the configured names. An interface may come
 * after the start, and one that is made anew has another index and no program.
 */
import type { XdpStatus } from "../threads.ts";
import type { Interface } from "./network.ts";
import type { XdpProgram } from "./program.ts";

/** Attaches the program to `at` if that is needed. Gives the reason why it has none, or null. */
export type KeepLink = (at: Interface | null, ports?: readonly Interface[]) => string | null;

const USUAL_MTU = 1500;

/** For one name. */
export function createLink(program: Pick<XdpProgram, "attach">, mode: XdpStatus["mode"]): KeepLink {
  const attached = new Set<number>();
  let tried = "";
  let code: string | null = null;
  return (at, ports = []) => {
    const shape = JSON.stringify([at, ports]);
    // A driver may reset the interface at each try, but is not asked while any program is there.
    const isWorthTrying = shape !== tried || isBusy(code);
    tried = shape;
    if (at === null) return "there is no Ethernet interface of this name";
    if (isWorthTrying) {
      code = program.attach(at.index, mode);
      // It still has this program, as after a change of its name or its MTU.
      if (isBusy(code) && attached.has(at.index)) code = null;
      if (code === null) attached.add(at.index);
    }
    return code === null ? null : explain(code, at, mode);
  };
}

function isBusy(code: string | null): boolean {
  return code === "EBUSY" || code === "EEXIST";
}

/** What the system's words mean here. */
function explain(code: string, { kind, mtu }: Interface, mode: XdpStatus["mode"]): string {
  if (isBusy(code)) return "another XDP program is attached to the interface";
  if (mode === "generic") return `Linux refuses the program (${code})`;

  const fallback = "set node.xdp.mode: generic";
  if (kind === "vlan") return "it is a VLAN; name its parent interface in node.xdp.interfaces";
  if (mtu > USUAL_MTU) {
    return `its driver refuses XDP (${code}); lower its MTU of ${mtu}, or ${fallback}`;
  }
  if (code === "ENOTSUP") return `its driver does not support XDP; ${fallback}`;
  return `its driver refuses XDP (${code}); use fewer queues (ethtool -L), or ${fallback}`;
}
