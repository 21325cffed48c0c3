// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the XDP program attached, by BPF links, to the interfaces with the configured names. An
 * interface may appear after the start, and one that is recreated has a new index and no program.
 *
 * Most drivers reset the card when an interface gains or loses its program, and some when one program
 * replaces another. So links belong to the process, and go from one thread or server to the next.
 *
 * Invariants
 *   K1  An interface that has a link keeps it. Only the program that its dispatcher calls is replaced.
 *   K2  An interface that had another program is not tried again unless the operator asks. That program
 *       may only be restarting, and could not return.
 *   K3  After a driver has refused, it is tried again only when the interface changes, or on
 *       request.
 */
import type { XdpLink, XdpStatus } from "../threads.ts";
import type { Interface } from "./network.ts";
import type { XdpProgram } from "./program.ts";

type Linker = Pick<XdpProgram, "attach" | "enterLink" | "detachLink">;

interface Attempt {
  /** The interface and its ports at that time, as JSON, to detect a change. */
  readonly shape: string;
  /** Name of the error; null if the program runs there. */
  readonly code: string | null;
}

const USUAL_MTU = 1500;

/** The main thread closes the descriptors of links that leave the list. */
export class LinkSet {
  readonly #program: Linker;
  readonly #mode: XdpStatus["mode"];
  /** This map and the next are keyed by interface index. */
  readonly #links: Map<number, XdpLink>;
  readonly #attempts = new Map<number, Attempt>();

  constructor(program: Linker, mode: XdpStatus["mode"], inheritedLinks: readonly XdpLink[]) {
    this.#program = program;
    this.#mode = mode;
    this.#links = new Map(inheritedLinks.map((link) => [link.interfaceIndex, link]));
  }

  list(): readonly XdpLink[] {
    return [...this.#links.values()];
  }

  /**
   * Attaches the program to `card` if needed. Returns null on success, or the reason for the
   * failure.
   */
  keep(card: Interface | null, ports: readonly Interface[] = []): string | null {
    if (card === null) return "there is no Ethernet interface of this name";

    const shape = JSON.stringify([card, ports]);
    let attempt = this.#attempts.get(card.index);
    if (attempt === undefined || (attempt.shape !== shape && !isBusy(attempt.code))) {
      attempt = { shape, code: this.#attach(card.index) };
      this.#attempts.set(card.index, attempt);
    }
    return attempt.code === null ? null : explainRefusal(attempt.code, card, this.#mode);
  }

  /** Detaches from all interfaces except these. */
  keepOnly(indexes: readonly number[]): void {
    for (const index of [...this.#attempts.keys(), ...this.#links.keys()]) {
      if (indexes.includes(index)) continue;
      this.#attempts.delete(index);
      this.#detach(index);
    }
  }

  /** Detaches the inherited links that still have the program of an earlier thread or server. */
  dropUnentered(): void {
    this.keepOnly([...this.#attempts.keys()]);
  }

  /** Each interface gets one more attempt. */
  retry(): void {
    for (const index of this.#attempts.keys()) this.#attempts.set(index, { shape: "", code: null });
  }

  /** Returns null on success, or the name of the error. */
  #attach(interfaceIndex: number): string | null {
    const existing = this.#links.get(interfaceIndex);
    let link = existing && this.#program.enterLink(existing);
    if (typeof link !== "object") {
      // An existing link has lost its interface, or cannot call this program.
      this.#detach(interfaceIndex);
      link = this.#program.attach(interfaceIndex, this.#mode);
    }
    if (typeof link === "string") return link;

    this.#links.set(interfaceIndex, link);
    return null;
  }

  #detach(interfaceIndex: number): void {
    const link = this.#links.get(interfaceIndex);
    if (link !== undefined) this.#program.detachLink(link);
    this.#links.delete(interfaceIndex);
  }
}

function isBusy(code: string | null): boolean {
  return code === "EBUSY" || code === "EEXIST";
}

/** Turns an error code into advice for the operator. */
function explainRefusal(
  code: string,
  { name, kind, mtu }: Interface,
  mode: XdpStatus["mode"],
): string {
  if (isBusy(code)) {
    return "another XDP program is attached to the interface; remove it and run azimuth reload";
  }
  if (mode === "generic") return `Linux refuses the program (${code})`;
  if (kind === "vlan") return "it is a VLAN; name its parent interface in node.xdp.interfaces";

  const remedy = "and run azimuth reload, or set node.xdp.mode: generic";
  const lroAdvice = `turn off LRO (ethtool -K ${name} lro off)`;
  if (mtu > USUAL_MTU) return `its driver refuses XDP (${code}); lower its MTU of ${mtu} ${remedy}`;
  // Some drivers give this error while LRO is on.
  if (code === "ENOTSUP")
    return `its driver does not support XDP, or not with LRO; ${lroAdvice} ${remedy}`;
  return `its driver refuses XDP (${code}); use fewer queues (ethtool -L) or ${lroAdvice}, ${remedy}`;
}
