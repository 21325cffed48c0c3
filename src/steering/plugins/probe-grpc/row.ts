// SPDX-License-Identifier: Apache-2.0
/** The kinds `grpc` and `grpcs` in the configuration. */
import type { ProbeRow } from "../../resource/probe-row.ts";

export const row = {
  summary: "a gRPC health check",
  kinds: {
    grpc: { label: "gRPC health check", requests: "grpc", twin: "grpcs" },
    grpcs: { label: "gRPC health check over TLS", requests: "grpc", usesTls: true, twin: "grpc" },
  },
} satisfies ProbeRow;
