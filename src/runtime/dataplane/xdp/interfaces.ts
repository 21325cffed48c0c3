// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks changes of the machine's network. It keeps the XDP program attached, and keeps its maps
 * current: where it answers (doors.ts), and the routes of its answers.
 */
import type { BoundAddress } from "../../../base/system/address.ts";
import type { XdpStatus } from "../threads.ts";
import { type DoorSettings, planDoors } from "./doors.ts";
import { DoorMaps } from "./entries.ts";
import type { LinkSet } from "./links.ts";
import { probeGateway, readNetwork } from "./network.ts";
import type { XdpProgram } from "./program.ts";

/**
 * The network is reread at least this often, because Linux does not announce every change: routes
 * vanish silently with their next hop.
 */
const REREAD_MS_MAX = 5000;
/** Rereading constantly changing routes takes at most this fraction of a processor. */
const BUSY_PART_MAX = 0.2;

export class InterfaceKeeper {
  #states: XdpStatus["interfaces"] = [];
  #settings: DoorSettings;
  /** The network is not reread before this time, even after a change. */
  #earliestAt = 0;
  /** The network is reread at this time, even without a change. */
  #dueAt = 0;
  readonly #program: XdpProgram;
  readonly #maps: DoorMaps;
  readonly #links: LinkSet;

  constructor(program: XdpProgram, settings: DoorSettings, links: LinkSet) {
    this.#program = program;
    this.#settings = settings;
    this.#maps = new DoorMaps(program);
    this.#links = links;
  }

  setAddresses(listen: readonly BoundAddress[]): void {
    this.#settings = { ...this.#settings, listen };
    this.#dueAt = 0;
  }

  retry(): void {
    this.#links.retry();
    this.#dueAt = 0;
  }

  /**
   * Rereads the network if that is due, and returns the state of each interface. It is cheap while
   * nothing has changed.
   */
  update(): XdpStatus["interfaces"] {
    const now = performance.now();
    if (now < this.#earliestAt) return this.#states;
    if (!this.#program.hasNetworkChanged() && now < this.#dueAt) return this.#states;

    try {
      this.#states = this.#applyNetwork(now);
    } catch (error) {
      // Outdated routes would lose answers, which the sockets can still give.
      this.#maps.write({ doors: [], tables: new Map() });
      this.#links.dropUnentered();
      this.#states = this.#settings.interfaces.map((name) => ({
        name,
        refusal: (error as Error).message,
      }));
      this.#earliestAt = now + REREAD_MS_MAX;
    }
    this.#dueAt = now + REREAD_MS_MAX;
    return this.#states;
  }

  #applyNetwork(startedAt: number): XdpStatus["interfaces"] {
    const { askNetlink } = this.#program;
    const network = readNetwork(askNetlink, this.#settings.replyTo !== "sender");
    const plan = planDoors(network, this.#settings);
    this.#maps.write(plan);
    for (const hop of plan.unconfirmed) probeGateway(askNetlink, hop);
    const pauseMs = (performance.now() - startedAt) / BUSY_PART_MAX;
    this.#earliestAt = startedAt + Math.min(pauseMs, REREAD_MS_MAX);

    const { interfaces: names } = this.#settings;
    const cards = network.interfaces.filter(({ name }) => names.includes(name));
    this.#links.keepOnly(cards.map(({ index }) => index));
    return names.map((name) => {
      const card = cards.find((candidate) => candidate.name === name);
      const ports = network.interfaces.filter(({ master }) => master === card?.index);
      return { name, refusal: this.#links.keep(card ?? null, ports) };
    });
  }
}
