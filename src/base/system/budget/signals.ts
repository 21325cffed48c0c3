// SPDX-License-Identifier: Apache-2.0
/**
 * Broadcasts the two signals of the memory budget to all threads that listen. The channel keeps no
 * thread alive.
 */
import { BroadcastChannel } from "node:worker_threads";

/** `stop`: end all work that can be stopped. `collect`: free garbage, because work waits for memory. */
export type Signal = "stop" | "collect";

let channel: BroadcastChannel | null = null;
const listeners: Record<Signal, Set<() => void>> = { stop: new Set(), collect: new Set() };

function openChannel(): BroadcastChannel {
  if (channel !== null) return channel;

  channel = new BroadcastChannel("azimuth-memory");
  channel.onmessage = (message) => deliver((message as { data: Signal }).data);
  channel.unref();
  return channel;
}

function deliver(signal: Signal): void {
  for (const listener of [...listeners[signal]]) listener();
}

/** Sends a signal to all threads, including this one. */
export function sendSignal(signal: Signal): void {
  openChannel().postMessage(signal);
  deliver(signal);
}

/** Returns the function that removes the listener. */
export function onSignal(signal: Signal, listener: () => void): () => void {
  openChannel();
  listeners[signal].add(listener);
  return () => void listeners[signal].delete(listener);
}
