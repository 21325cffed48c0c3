// SPDX-License-Identifier: Apache-2.0
/**
 * Declares and opens the addon's stream pump: the C++ loop that accepts TCP, TLS and HTTPS
 * connections and answers their queries. It hands a connection over to JavaScript when that needs a
 * buffer, as for a transfer. The arguments are checked here, not in C++.
 *
 * Other side: native/src/addon/stream_handle.cc. The pump is described in
 * native/src/stream/stream_pump.hh.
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

/** Its `Admission` methods count all connections of the thread, also those outside the pump. */
export interface StreamPump extends Admission {
  /** The TLS sessions of its connections. */
  readonly sessions: Sessions;
  /**
   * Duplicates a listening socket and accepts from it. `role` indexes STREAM_ROLES. Returns the
   * duplicate, or a negative errno.
   */
  listen(descriptor: number, role: number): number;
  unlisten(descriptor: number): void;
  /**
   * Serves until the event loop has work. `others` is the number of the thread's connections
   * outside the pump.
   */
  run(others: number): void;
  /** Sends the reply to a request of `passSlow`, unless its connection has ended. */
  reply(connection: number, id: number, message: Uint8Array): void;
  /** Closes the connection of such a request, because no reply will come. */
  giveUp(connection: number, id: number): void;
  /** The number of connections in the pump. */
  size(): number;
  /** The longest idle time among its connections. */
  idleMs(): number;
  closeIdlest(): void;
  /**
   * Closes the longest idle connection, or hands it over if its client has not received everything.
   * Returns whether it was closed.
   */
  expireIdlest(): boolean;
  /**
   * Closes the connections that have reached this age, and returns their number. Those in use are
   * handed over instead.
   */
  sweep(ageMs: number): number;
  close(): void;
}

/** The callbacks from the pump into JavaScript. */
export interface StreamPumpHooks {
  /** Called where the event loop would wait. It has to call `run`. */
  turn(): void;
  /** Updates the kernel's copy of the settings. */
  follow(): void;
  /** Answers the query in the slab. Without this hook the pump calls the kernel directly. */
  answer?(root: number): void;
  /**
   * Whether a client beyond its limits may have another connection, because it may transfer zones.
   * `ofNetwork` is the number of connections that its network has.
   */
  isSecondary(client: Uint8Array, family: number, ofNetwork: number): boolean;
  /** Called when the server has one connection too many. */
  makeRoom(): void;
  /**
   * Passes on the slow request in the slab, if its connection can wait for the reply in the pump.
   * Returns the id of the request, or 0 for a handover.
   */
  passSlow(connection: number): number;
  /**
   * Wraps a descriptor in a socket, as the first step of a handover. It must do nothing else,
   * because the pump closes the descriptor if it fails.
   */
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
    awaited: number,
  ): void;
}

interface StreamPumpSettings extends AdmissionLimits {
  /** The number of this thread among those that answer queries. */
  readonly reader: number;
  readonly connectionsMax: number;
  /** Octets of answers that a client may leave unread. */
  readonly queuedOctetsMax: number;
  /** The networks that may send PROXY headers. */
  readonly balancers: readonly Prefix[];
}

/** What the addon exports. */
export interface StreamClasses<Kernel> {
  readonly Sessions: new () => Sessions;
  readonly StreamPump: {
    /** Returns the size in octets of the `memory` that the constructor needs. */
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
  /** The buffer in which a query is answered. */
  readonly slab: Uint8Array;
  readonly control: Int32Array;
  /** The node's settings. The hook `follow` is called when they change. */
  readonly settings: Int32Array;
  readonly overload: Uint32Array;
  /** The connection counts of all stream threads (admission.ts). */
  readonly admitted: Admitted;
}

/** Returns null if the system has no file descriptor for the pump. */
export function openStreamPump<Kernel>(
  addon: StreamClasses<Kernel>,
  { kernel, slab, control, settings: nodeSettings, overload, admitted }: StreamPumpMemory<Kernel>,
  settings: StreamPumpSettings,
  hooks: StreamPumpHooks,
): StreamPump | null {
  const { connectionsMax } = settings;
  assert(slab.byteLength > PACKET_SLOT_SIZE + TCP_SIZE_MAX, "the slab holds any message");
  assert(slab.byteOffset % 4 === 0, "slots are words");
  assert(control.byteLength >= CONTROL_MEMORY_SIZE, "the control block has room for all readers");
  assert(overload.byteLength >= OVERLOAD_MEMORY_SIZE, "each reader has its ring of samples");
  assert(nodeSettings.length > 0, "the settings begin with their sequence");
  assert(connectionsMax >= 1 && connectionsMax < 2 ** 28, "connections are counted in a word");
  assert(admitted.thread < admitted.threads, "the thread has a table of connections");

  const Pump = addon.StreamPump;
  const memory = new Uint8Array(Pump.memoryFor(connectionsMax));
  const [balancers, sessions] = [encodeNetworks(settings.balancers), new addon.Sessions()];
  const pumpSettings = { ...settings, ...admitted };
  const pump = new Pump(
    kernel,
    hooks,
    slab,
    memory,
    control,
    nodeSettings,
    balancers,
    sessions,
    overload,
    new Uint8Array(admitted.tables),
    pumpSettings,
  );

  if (pump.start()) return Object.assign(pump, { sessions });
  pump.close();
  return null;
}

function encodeNetworks(networks: readonly Prefix[]): Uint8Array {
  const rows = new Uint8Array(networks.length * ALLOW_ROW_SIZE);
  for (const [i, { octets, family, length }] of networks.entries()) {
    const row = rows.subarray(i * ALLOW_ROW_SIZE);
    row.set(octets, ALLOW_ROW_ADDRESS);
    row[ALLOW_ROW_FAMILY] = family;
    row[ALLOW_ROW_BITS] = length;
  }
  return rows;
}
