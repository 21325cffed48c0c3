// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the sockets of a UDP thread, and assigns each to a "pump": the loop that receives and
 * answers, either in the addon (native.ts) or with node:dgram (dgram.ts).
 */

import { READER_STATE_SERVING } from "../../src/base/layout/gen/enums.ts";
import { hasInterface, type ListenAddress } from "../../src/base/system/address.ts";
import type { SlowLink } from "../../src/runtime/dataplane/slow-link.ts";
import type { ReaderReady } from "../../src/runtime/dataplane/threads.ts";
import { openSockets, type Reader, setReaderState } from "../boot.ts";
import { createSocketSet, type HeldSocket } from "../sockets.ts";
import { type Pump, startPump as startDgramPump } from "./dgram.ts";
import { startPump as startNativePump } from "./native.ts";

/** `sockets_max` of native/src/udp/pump.hh. Further addresses are served by node:dgram. */
const NATIVE_SOCKETS_MAX = 64;

export interface UdpListeners {
  /** Resolves when the first addresses are served. */
  readonly opened: Promise<unknown>;
  /** Binds new addresses and closes those that are gone. */
  follow(addresses: readonly ListenAddress[]): void;
  close(): Promise<void>;
}

export function startListeners(reader: Reader, slow: SlowLink): UdpListeners {
  const { data } = reader;
  const isNative = data.dataPlane.pump === "native";
  const seed = Date.now() ^ (data.reader << 24);
  const sockets = createSocketSet();
  const listeningOn = (listen: readonly ListenAddress[]): Reader => ({
    ...reader,
    data: { ...data, listen },
  });

  /**
   * A node:dgram pump for the addresses that the native pump has no room for, or cannot bind
   * because they name an interface.
   */
  let overflow: Pump | null = null;
  const addOverflow = async (address: ListenAddress): Promise<HeldSocket> => {
    overflow ??= await startDgramPump(listeningOn([]), ~seed, slow);
    return { role: "udp", host: address.host, ...(await overflow.add(address)) };
  };

  const open = async () => {
    const plainCount = data.listen.filter((address) => !hasInterface(address)).length;
    const mainPumpCount = isNative ? Math.min(plainCount, NATIVE_SOCKETS_MAX) : data.listen.length;
    const startPump = isNative ? startNativePump : startDgramPump;
    const opened = await startPump(listeningOn(data.listen.slice(0, mainPumpCount)), seed, slow);
    setReaderState(reader, READER_STATE_SERVING);

    for (const [i, { port }] of opened.addresses.entries()) {
      // Keep the host as it was configured, because the next process finds the socket by it.
      const { host } = data.listen[i]!;
      sockets.add({ role: "udp", host, port, descriptor: opened.descriptors[i]!, close: null });
    }
    for (const address of data.listen.slice(mainPumpCount)) sockets.add(await addOverflow(address));
    return { opened, ready: buildReadyReport(sockets.list()), sockets: sockets.list() };
  };

  const pump = openSockets(reader, () => buildReadyReport(data.listen), open);
  const add = async (address: ListenAddress): Promise<HeldSocket> => {
    if (isNative && hasInterface(address)) return pump.then(() => addOverflow(address));

    try {
      return { role: "udp", host: address.host, ...(await (await pump).add(address)) };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOBUFS") throw error;
      return addOverflow(address);
    }
  };

  return {
    opened: pump,
    follow: (addresses) => sockets.follow("udp", addresses, add),
    async close() {
      await (await pump).close();
      sockets.close();
    },
  };
}

function buildReadyReport(addresses: ReaderReady["addresses"]): ReaderReady {
  return { kind: "ready", addresses: addresses.map(({ host, port }) => ({ host, port })) };
}
