// SPDX-License-Identifier: Apache-2.0
/** Follows the network of the machine: keeps the XDP program attached, and its doors and routes current. */
import type { BoundAddress } from "../../../base/system/address.ts";
import type { XdpStatus } from "../threads.ts";
import { type DoorSettings, planDoors } from "./doors.ts";
import { DoorMaps } from "./entries.ts";
import type { LinkSet } from "./links.ts";
import { probeGateway, readNetwork } from "./network.ts";
import type { XdpProgram } from "./program.ts";

/** Linux announces most changes, but not all: routes vanish silently with their next hop. */
const QUIET_MS_MAX = 5000;
/** Routes that change all the time take at most this part of a processor. */
const BUSY_PART_MAX = 0.2;

export class InterfaceKeeper {
  #states: XdpStatus["interfaces"] = [];
  #settings: DoorSettings;
  #earliestAt = 0;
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

  /** Cheap while nothing has changed. */
  update(): XdpStatus["interfaces"] {
    const now = performance.now();
    if (now < this.#earliestAt) return this.#states;
    if (!this.#program.hasNetworkChanged() && now < this.#dueAt) return this.#states;

    try {
      this.#states = this.#follow(now);
    } catch (error) {
      // Outdated routes would lose answers, which the sockets can still give.
      this.#maps.write({ doors: [], tables: new Map() });
      this.#links.dropUnentered();
      this.#states = this.#settings.interfaces.map((name) => ({
        name,
        refusal: (error as Error).message,
      }));
      this.#earliestAt = now + QUIET_MS_MAX;
    }
    this.#dueAt = now + QUIET_MS_MAX;
    return this.#states;
  }

  #follow(startedAt: number): XdpStatus["interfaces"] {
    const { askNetlink } = this.#program;
    const network = readNetwork(askNetlink, this.#settings.replyTo !== "sender");
    const plan = planDoors(network, this.#settings);
    this.#maps.write(plan);
    for (const hop of plan.unconfirmed) probeGateway(askNetlink, hop);
    const pauseMs = (performance.now() - startedAt) / BUSY_PART_MAX;
    this.#earliestAt = startedAt + Math.min(pauseMs, QUIET_MS_MAX);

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
