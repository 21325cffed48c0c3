// SPDX-License-Identifier: Apache-2.0
/** The probe kinds `tcp` and `tls`: does the port accept connections, and give the expected answer? */
import { kindsByPlugin } from "../../../base/common/gen/probe-facts.ts";
import type { ProbePlugin } from "../probe.ts";
import { runTcpProbe } from "./run.ts";

export const probeTcp: ProbePlugin = {
  kinds: kindsByPlugin.tcp,
  // Each attempt is a new connection: there is nothing to keep.
  start: (tools) => ({ run: (target) => runTcpProbe(target, tools), retain: () => {} }),
};
