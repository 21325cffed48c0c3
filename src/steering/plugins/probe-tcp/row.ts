// SPDX-License-Identifier: Apache-2.0
/** The kinds `tcp` and `tls` in the configuration. */
import type { ProbeRow } from "../../resource/probe-row.ts";

const dialogue = ["send", "sendHex", "expect", "expectHex"] as const;

export const row = {
  summary: "a connection over TCP or TLS",
  kinds: {
    tcp: { label: "TCP connection", dialogue },
    tls: { label: "TLS handshake", dialogue, usesTls: true },
  },
} satisfies ProbeRow;
