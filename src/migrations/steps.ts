// SPDX-License-Identifier: Apache-2.0
/** All steps, in the order in which they run. */
import type { Step } from "./step.ts";

export const STEPS: readonly Step[] = [];
