// SPDX-License-Identifier: Apache-2.0
/** All steps, in the order in which they run. */
import { journalsStep } from "./journals/import.ts";
import type { Step } from "./step.ts";
import { tableStep } from "./table.ts";

export const STEPS: readonly Step[] = [tableStep, journalsStep];
