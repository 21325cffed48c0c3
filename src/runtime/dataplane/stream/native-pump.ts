// SPDX-License-Identifier: Apache-2.0
/**
 * The native pump for streams as TypeScript sees it. Arguments are checked here.
 *
 * Other side: native/src/addon/stream_handle.cc. native/src/stream/stream_pump.hh says what the pump does.
 */
import type { Socket } from "node:net";
import { assert } from "../../../base/common/assert.ts";
import {
  ALLOW_ROW_ADDRESS,
  ALLOW_ROW_BITS,
  ALLOW_ROW_FAMILY,
  ALLOW_ROW_SIZE,
} from "../../../base/layout/gen/settings.ts";
import { PACKET_SLOT_SIZE } from "../../../base/layout/gen/slab.ts";
import { TCP_SIZE_MAX } from "../../../base/layout/limits.ts";
import { CONTROL_MEMORY_SIZE } from "../../../serving/table/publish.ts";
import type { Prefix } from "../../../steering/geo/prefix.ts";
import { OVERLOAD_MEMORY_SIZE } from "../overload.ts";
import type { Admission, AdmissionLimits, Admitted } from "./admission.ts";
import type { Sessions } from "./native-sessions.ts";

/** What a listener is for. Twin: `Role` of native/src/stream/stream_pump.hh. */
export const STREAM_ROLES = ["tcp", "tls", "https", "proxy", "proxy-tls", "proxy-https"] as const;
export type StreamRole = (typeof STREAM_ROLES)[number];

/** The clients of `Admission` are those of the whole thread. */
export interface StreamPump extends Admission {
  readonly sessions: Sessions;
  /** Accepts from a copy of a listening socket, for a role by its index. Gives the copy, or a negative errno. */
  listen(descriptor: number, role: number): number;
  unlisten(descriptor: number): void;
  /** Serves until the event loop has work. `others`: connections of the thread outside of the pump. */
  run(others: number): void;
  size(): number;
  /** Of the connection that is idle the longest. */
  idleMs(): number;
  closeIdlest(): void;
  /** Closes it, or hands it over if its client has not received everything. Whether it is closed. */
  expireIdlest(): boolean;
  /** Closes the connections of this age, and gives their number. Those in use are handed over instead. */
  sweep(ageMs: number): number;
  close(): void;
}

export interface StreamPumpHooks {
  /** Called where the event loop would wait. It has to call `run`. */
  turn(): void;
  /** Renews the settings of the kernel. */
  follow(): void;
  /** Answers the slot of the slab. Without it the kernel does. */
  answer?(root: number): void;
  /** Whether a client beyond its limits may have another connection. */
  isSecondary(client: Uint8Array, family: number, ofNetwork: number): boolean;
  /** The server has one connection too many. */
  makeRoom(): void;
  /** The first step of a handover. It must do nothing else: the pump closes the descriptor if it fails. */
  socketOf(descriptor: number): Socket;
  /** The connection leaves the pump. `Handover` of native/src/stream/stream_pump.hh explains the arguments. */
  handOver(
    socket: Socket,
    role: number,
    session: number,
    client: Uint8Array,
    family: number,
    port: number,
    ageMs: number,
    idleMs: number,
    unsent: Uint8Array,
    unread: Uint8Array,
    isSlow: boolean,
  ): void;
}

interface StreamPumpSettings extends AdmissionLimits {
  readonly reader: number;
  readonly connectionsMax: number;
  readonly queuedOctetsMax: number;
  /** The networks that may send PROXY headers. */
  readonly balancers: readonly Prefix[];
}

/** What the addon exports. */
export interface StreamClasses<Kernel> {
  readonly Sessions: new () => Sessions;
  readonly StreamPump: {
    memoryFor(connectionsMax: number): number;
    /** Octets that were written to a socket, and that its peer has not acknowledged. */
    readonly unacknowledged: (descriptor: number) => number;
    new (
      kernel: Kernel,
      hooks: StreamPumpHooks,
      slab: Uint8Array,
      memory: Uint8Array,
      control: Int32Array,
      nodeSettings: Int32Array,
      balancers: Uint8Array,
      sessions: Sessions,
      overload: Uint32Array,
      admitted: Uint8Array,
      settings: StreamPumpSettings & Admitted,
    ): Omit<StreamPump, "sessions"> & { start(): boolean };
  };
}

interface StreamPumpMemory<Kernel> {
  readonly kernel: Kernel;
  readonly slab: Uint8Array;
  readonly control: Int32Array;
  /** Those of the node. `follow` is called when they have changed. */
  readonly settings: Int32Array;
  readonly overload: Uint32Array;
  readonly admitted: Admitted;
}

/** Null if the system has no descriptor for it. */
export function openStreamPump<Kernel>(
  addon: StreamClasses<Kernel>,
  { kernel, slab, control, settings: node, overload, admitted }: StreamPumpMemory<Kernel>,
  settings: StreamPumpSettings,
  hooks: StreamPumpHooks,
): StreamPump | null {
  const { connectionsMax } = settings;
  assert(slab.byteLength > PACKET_SLOT_SIZE + TCP_SIZE_MAX, "the slab holds any message");
  assert(slab.byteOffset % 4 === 0, "slots are words");
  assert(control.byteLength >= CONTROL_MEMORY_SIZE, "the control block has room for all readers");
  assert(overload.byteLength >= OVERLOAD_MEMORY_SIZE, "each reader has its ring of samples");
  assert(node.length > 0, "the settings begin with their sequence");
  assert(connectionsMax >= 1 && connectionsMax < 2 ** 28, "connections are counted in a word");
  assert(admitted.thread < admitted.threads, "the thread has a table of connections");
  const Pump = addon.StreamPump;
  const memory = new Uint8Array(Pump.memoryFor(connectionsMax));
  const [balancers, sessions] = [rowsOf(settings.balancers), new addon.Sessions()];
  const all = { ...settings, ...admitted };
  const pump = new Pump(
    kernel,
    hooks,
    slab,
    memory,
    control,
    node,
    balancers,
    sessions,
    overload,
    new Uint8Array(admitted.tables),
    all,
  );
  if (pump.start()) return Object.assign(pump, { sessions });
  pump.close();
  return null;
}

function rowsOf(networks: readonly Prefix[]): Uint8Array {
  const rows = new Uint8Array(networks.length * ALLOW_ROW_SIZE);
  for (const [i, { octets, family, length }] of networks.entries()) {
    const row = rows.subarray(i * ALLOW_ROW_SIZE);
    row.set(octets, ALLOW_ROW_ADDRESS);
    row[ALLOW_ROW_FAMILY] = family;
    row[ALLOW_ROW_BITS] = length;
  }
  return rows;
}
