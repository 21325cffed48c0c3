// SPDX-License-Identifier: Apache-2.0
/** The kind `udp` in the configuration. */
import type { ProbeRow } from "../../resource/probe-row.ts";

export const row = {
  summary: "a datagram",
  kinds: {
    udp: {
      label: "UDP datagram",
      dialogue: ["send", "sendHex", "expect", "expectHex"],
      needs: [["port"], ["send", "sendHex"]],
    },
  },
} satisfies ProbeRow;
