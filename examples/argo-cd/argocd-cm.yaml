# How Argo CD tells the health of Sluice's objects. It goes into Argo CD's own ConfigMap:
#   kubectl -n argocd patch configmap argocd-cm --patch-file examples/argo-cd/argocd-cm.yaml
# All kinds have the same conditions, so the script is the same for each. It isn't given once for sluice.dev/*, since that
# takes the key `resource.customizations`, where a patch would replace what others have there.
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
data:
  resource.customizations.health.sluice.dev_Archive: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
  resource.customizations.health.sluice.dev_ConsumerGroup: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
  resource.customizations.health.sluice.dev_DeletedTopic: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
  resource.customizations.health.sluice.dev_Erasure: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
  resource.customizations.health.sluice.dev_MessagingCluster: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
  resource.customizations.health.sluice.dev_ReplayJob: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
  resource.customizations.health.sluice.dev_RetentionHold: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
  resource.customizations.health.sluice.dev_Topic: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
  resource.customizations.health.sluice.dev_User: |
    local health = {status = "Progressing", message = "the operator hasn't looked at it yet"}
    local status = obj.status or {}
    local held, reason, message = {}, nil, nil
    for _, condition in ipairs(status.conditions or {}) do
      held[condition.type] = condition.status == "True"
      if condition.type == "Ready" then reason, message = condition.reason, condition.message end
    end
    if held.Suspended or reason == "AwaitingApproval" or reason == "Paused" then
      return {status = "Suspended", message = message}
    end
    if status.observedGeneration ~= obj.metadata.generation then return health end
    health.message = message or health.message
    if held.Stalled then health.status = "Degraded"
    elseif reason == "Standby" and obj.kind ~= "ReplayJob" and obj.kind ~= "Erasure" then health.status = "Healthy"
    elseif held.Ready then health.status = "Healthy" end
    return health
