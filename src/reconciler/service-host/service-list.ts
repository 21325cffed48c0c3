// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the services that exist, and loads the late ones when they are needed.
 *
 * Invariants
 *   misses-nothing  A late service gets the configuration in force, and then all events since it was needed.
 *   keeps-its-place  Its hooks are called in the order of the registry, whenever it was created.
 */

import type { ServiceKey } from "../../runtime/http/view.ts";
import type { Host, LateService, Service, ServiceDefinition, ServiceEntry } from "./service.ts";

/** Calls one hook. */
export type ServiceEvent = (service: Service) => void;

export class ServiceList {
  /** In the order of the registry. It is empty until all services of the start exist. */
  running: readonly Service[] = [];
  #host: Host | undefined;
  #names: readonly string[] = [];
  readonly #byName = new Map<string, Service>();
  /** The late services that do not exist yet. */
  readonly #late = new Map<string, LateService>();
  /** For each loading in progress: the events that its services have not got. */
  readonly #backlogs = new Set<ServiceEvent[]>();
  #lastConfigured: ServiceEvent | null = null;
  #loading: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  open(entries: readonly ServiceEntry[], host: Host): void {
    this.#host = host;
    this.#names = entries.map(({ name }) => name);
    const twice = this.#names.find((name, i) => this.#names.indexOf(name) !== i);
    if (twice !== undefined) throw new Error(`two services have the name ${twice}`);

    for (const entry of entries) if ("load" in entry) this.#late.set(entry.name, entry);
    this.#create(
      entries.filter((entry) => "create" in entry),
      [],
    );
  }

  get<S>({ name, standIn }: ServiceKey<S>): S {
    const service = this.#byName.get(name) ?? (this.#late.has(name) ? standIn : undefined);
    if (service === undefined) throw new Error(`the service ${name} does not exist yet`);
    return service as S;
  }

  /** Passes an event to all services, also to those that are being loaded. */
  send(event: ServiceEvent): void {
    for (const backlog of this.#backlogs) backlog.push(event);
    this.running.forEach(event);
  }

  /** Like `send`. Services that are needed later get this event too, unless another one has followed. */
  sendConfigured(event: ServiceEvent): void {
    this.#lastConfigured = event;
    this.send(event);
  }

  /** Resolves when the late services that pass the test exist. After a failure, the next call tries again. */
  async load(isNeeded: (service: LateService) => boolean): Promise<void> {
    const needed = [...this.#late.values()].filter(isNeeded);
    if (needed.length === 0) return;

    const backlog = this.#lastConfigured === null ? [] : [this.#lastConfigured];
    this.#backlogs.add(backlog);
    // These services may use those of an earlier call.
    const loading = this.#loading.then(async () => {
      const definitions = await Promise.all(needed.map(({ load }) => load()));
      const missing = definitions.filter(({ name }) => this.#late.has(name));
      if (!this.#isClosed) this.#create(missing, backlog);
    });
    this.#loading = loading.catch(() => {});
    await loading.finally(() => this.#backlogs.delete(backlog));
  }

  /** No service is created afterwards. */
  close(): void {
    this.#isClosed = true;
  }

  #create(definitions: readonly ServiceDefinition[], backlog: ServiceEvent[]): void {
    const created = definitions.map(({ name, create }) => {
      const service = create(this.#host!);
      this.#byName.set(name, service);
      this.#late.delete(name);
      return service;
    });

    // A hook may cause further events, which lengthen the backlog.
    for (const event of backlog) created.forEach(event);
    this.running = this.#names.flatMap((name) => this.#byName.get(name) ?? []);
  }
}
