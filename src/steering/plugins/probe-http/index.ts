// SPDX-License-Identifier: Apache-2.0
/** The probe kinds `http` and `https`: does the service give the expected response? */
import { kindsByPlugin } from "../../../base/common/gen/probe-facts.ts";
import type { ProbePlugin } from "../probe.ts";
import { startHttpProbes } from "./run.ts";

export const probeHttp: ProbePlugin = {
  kinds: kindsByPlugin.http,
  start: startHttpProbes,
};
