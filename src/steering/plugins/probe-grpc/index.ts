// SPDX-License-Identifier: Apache-2.0
/** The probe kinds `grpc` and `grpcs`: does the server report the service as healthy? */
import { kindsByPlugin } from "../../../base/common/gen/probe-facts.ts";
import type { ProbePlugin } from "../probe.ts";
import { startGrpcProbes } from "./run.ts";

export const probeGrpc: ProbePlugin = {
  kinds: kindsByPlugin.grpc,
  start: startGrpcProbes,
};
