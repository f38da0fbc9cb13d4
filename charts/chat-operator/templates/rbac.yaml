{{- /* The permissions that the operator needs, and no others. */}}
{{- define "chat-operator.rules" -}}
- apiGroups: [chatsystem.io]
  resources: [chatsystems]
  verbs: [list, watch]
- apiGroups: [chatsystem.io]
  resources: [chatsystems/status]
  verbs: [update]
# A finalizer lets the operator delete the application of a ChatApplication.
- apiGroups: [chatsystem.io]
  resources: [chatapplications]
  verbs: [list, watch, patch]
- apiGroups: [chatsystem.io]
  resources: [chatapplications/status]
  verbs: [patch]
# The admission plugin OwnerReferencesPermissionEnforcement requires this for owner references to a ChatSystem.
- apiGroups: [chatsystem.io]
  resources: [chatsystems/finalizers]
  verbs: [update]
- apiGroups: [""]
  resources: [configmaps, serviceaccounts, services]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [apps]
  resources: [deployments]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [apps]
  resources: [deployments/scale]
  verbs: [get, update]
- apiGroups: [autoscaling]
  resources: [horizontalpodautoscalers]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [batch]
  resources: [cronjobs, jobs]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [ingresses, networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [gateway.networking.k8s.io]
  resources: [httproutes]
  verbs: [get, list, create, patch, delete]
- apiGroups: [monitoring.coreos.com]
  resources: [podmonitors]
  verbs: [get, list, create, patch, delete]
# The operator reads the Secrets that a ChatSystem refers to, and never lists Secrets. It updates those with the keys of
# ChatApplications. It deletes none, but OwnerReferencesPermissionEnforcement requires delete to set the owner of a restored one.
- apiGroups: [""]
  resources: [secrets]
  {{- with .Values.rbac.secretNames }}
  resourceNames: {{ toJson . }}
  {{- end }}
  verbs: [get, update, delete]
# It creates these, and the one with the key for users' tokens, unless the ChatSystem refers to one.
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
# Only Events say why no pod of a Job can be created.
- apiGroups: [""]
  resources: [events, pods]
  verbs: [list]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create]
{{- end }}

{{- define "chat-operator.subjects" -}}
subjects: [{kind: ServiceAccount, name: {{ .Release.Name }}, namespace: {{ .Release.Namespace | quote }}}]
{{- end -}}

{{- range .Values.watchNamespaces -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "chat-operator.metadataOf" (dict "root" $ "name" $.Release.Name "namespace" .) | nindent 2 }}
rules:
  {{- include "chat-operator.rules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "chat-operator.metadataOf" (dict "root" $ "name" $.Release.Name "namespace" .) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $.Release.Name }}}
{{ include "chat-operator.subjects" $ }}
---
{{ else -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "chat-operator.metadataOf" (dict "root" . "name" .Release.Name) | nindent 2 }}
rules:
  {{- include "chat-operator.rules" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "chat-operator.metadataOf" (dict "root" . "name" .Release.Name) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Release.Name }}}
{{ include "chat-operator.subjects" . }}
---
# The next two ClusterRoles add ChatSystems and ChatApplications to the default ClusterRoles view, edit and admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "chat-operator.metadataOf" (dict "root" . "name" (printf "%s-view" .Release.Name)
        "labels" (dict "rbac.authorization.k8s.io/aggregate-to-view" "true")) | nindent 2 }}
rules:
  - apiGroups: [chatsystem.io]
    resources: [chatsystems, chatsystems/status, chatsystems/scale, chatapplications, chatapplications/status]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "chat-operator.metadataOf" (dict "root" . "name" (printf "%s-edit" .Release.Name)
        "labels" (dict "rbac.authorization.k8s.io/aggregate-to-edit" "true"
                       "rbac.authorization.k8s.io/aggregate-to-admin" "true")) | nindent 2 }}
rules:
  - apiGroups: [chatsystem.io]
    resources: [chatsystems, chatsystems/scale, chatapplications]
    verbs: [create, update, patch, delete, deletecollection]
{{- end }}
