# The RBAC rules of the operator in the tests, in each namespace that it watches. They grant exactly what its chart grants.

- {apiGroups: [chatsystem.io], resources: [chatsystems], verbs: [list, watch]}
- {apiGroups: [chatsystem.io], resources: [chatsystems/status, chatsystems/finalizers], verbs: [update]}
- {apiGroups: [chatsystem.io], resources: [chatapplications], verbs: [list, watch, patch]}
- {apiGroups: [chatsystem.io], resources: [chatapplications/status], verbs: [patch]}
- {apiGroups: [""], resources: [configmaps, serviceaccounts, services], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [apps], resources: [deployments], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [apps], resources: [deployments/scale], verbs: [get, update]}
- {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [batch], resources: [cronjobs, jobs], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [get, list, create, patch, delete]}
- {apiGroups: [monitoring.coreos.com], resources: [podmonitors], verbs: [get, list, create, patch, delete]}
- {apiGroups: [""], resources: [secrets], verbs: [get, create, update, delete]}
- {apiGroups: [""], resources: [events, pods], verbs: [list]}
- {apiGroups: [events.k8s.io], resources: [events], verbs: [create]}
