// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the socket of one UDP query through the addon, for the many queries of forwarded zones.
 *
 * Other side: native/src/addon/query_sockets.cc.
 */
import { addressFromText } from "../../base/common/address.ts";
import { TCP_SIZE_MAX } from "../../base/layout/limits.ts";
import { type OnDatagram, type OpenSocket, openDgramSocket } from "../net/ask-udp.ts";
import type { NativeAddon } from "./native-addon.ts";

/** What it creates lives as long as the thread. A datagram is valid only during its callback. */
export function createSocketOpener(addon: NativeAddon): OpenSocket {
  const buffer = new Uint8Array(TCP_SIZE_MAX);
  const receivers: (OnDatagram | null)[] = [];
  const sockets = new addon.QuerySockets(buffer, (descriptor, size) =>
    receivers[descriptor]?.(size < 0 ? null : buffer.subarray(0, size)),
  );

  return (server, onDatagram) => {
    const address = addressFromText(server.host);
    const descriptor = address === null ? -1 : sockets.open(address, server.port);
    // Node.js knows names and interfaces, and reports any other failure in its usual way.
    if (descriptor < 0) return openDgramSocket(server, onDatagram);

    receivers[descriptor] = onDatagram;
    return {
      send(query) {
        if (!sockets.send(descriptor, query)) onDatagram(null);
      },
      close() {
        receivers[descriptor] = null;
        sockets.close(descriptor);
      },
    };
  };
}
