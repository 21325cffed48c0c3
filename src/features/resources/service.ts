// SPDX-License-Identifier: Apache-2.0
/** Starts the service for steering resources. Its place in the registry decides when its hooks run. */
import { createResourceService, resourceService } from "../../reconciler/resources/service.ts";
import { defineService } from "../../reconciler/service-host/service.ts";

export const service = defineService(resourceService.name, createResourceService);
