// SPDX-License-Identifier: Apache-2.0
/**
 * The native pump for TCP as TypeScript sees it. Arguments are checked here.
 *
 * Other side: native/src/stream_handle.cc. native/src/stream_pump.hh says what the pump does.
 */
import { randomInt } from "node:crypto";
import { assert } from "../../base/assert.ts";
import { PACKET_SLOT_SIZE } from "../../layout/gen/slab.ts";
import { TCP_SIZE_MAX } from "../../layout/limits.ts";
import { CONTROL_MEMORY_SIZE } from "../../table/publish.ts";
import type { Admission, AdmissionLimits } from "./admission.ts";

/** The clients of `Admission` are those of the whole thread. */
export interface StreamPump extends Admission {
  /** Accepts from a copy of a listening socket. Gives the copy, or a negative errno. */
  listen(descriptor: number): number;
  unlisten(descriptor: number): void;
  /** Serves for a moment. `others`: connections of the thread outside of the pump. */
  run(others: number): void;
  size(): number;
  /** Of the connection that is idle the longest. */
  idleMs(): number;
  closeIdlest(): void;
  /** Closes the connections of this age, and gives their number. To be called now and then. */
  sweep(ageMs: number): number;
  close(): void;
}

export interface StreamPumpHooks {
  /** Called by the event loop when `run` has something to do. */
  ready(): void;
  /** Answers the slot of the slab. Without it the kernel does. */
  answer?(root: number): void;
  /** Whether a client beyond its limits may have another connection. */
  isSecondary(client: Uint8Array, family: number, ofNetwork: number): boolean;
  /** The thread has one connection too many. */
  makeRoom(): void;
  /** The connection leaves the pump. `isSlow`: the slot has a slow request, which came before `unread`. */
  handOver(
    descriptor: number,
    client: Uint8Array,
    family: number,
    port: number,
    ageMs: number,
    unsent: Uint8Array,
    unread: Uint8Array,
    isSlow: boolean,
  ): void;
}

interface StreamPumpSettings extends AdmissionLimits {
  readonly reader: number;
  readonly connectionsMax: number;
}

/** What the addon exports. */
export interface StreamPumpClass<Kernel> {
  memoryFor(connectionsMax: number): number;
  new (
    kernel: Kernel,
    hooks: StreamPumpHooks,
    slab: Uint8Array,
    memory: Uint8Array,
    control: Int32Array,
    settings: StreamPumpSettings & { readonly seed: number },
  ): StreamPump & { start(): boolean };
}

/** Null if the system has no descriptor for it. */
export function openStreamPump<Kernel>(
  Pump: StreamPumpClass<Kernel>,
  { kernel, slab, control }: { kernel: Kernel; slab: Uint8Array; control: Int32Array },
  settings: StreamPumpSettings,
  hooks: StreamPumpHooks,
): StreamPump | null {
  const { connectionsMax } = settings;
  assert(slab.byteLength > PACKET_SLOT_SIZE + TCP_SIZE_MAX, "the slab holds any message");
  assert(slab.byteOffset % 4 === 0, "slots are words");
  assert(control.byteLength >= CONTROL_MEMORY_SIZE, "the control block has room for all readers");
  assert(connectionsMax >= 1 && connectionsMax < 2 ** 28, "connections are counted in a word");
  const memory = new Uint8Array(Pump.memoryFor(connectionsMax));
  const seed = randomInt(2 ** 32);
  const pump = new Pump(kernel, hooks, slab, memory, control, { ...settings, seed });
  if (pump.start()) return pump;
  pump.close();
  return null;
}
