//! The child objects: those of the samples must equal the committed files, and some rules hold for
//! every system.

use crate::samples::{
    FULL, TEN_LINES, full, pod_spec, pod_templates, sample, secrets, system, with_secrets,
    without_cluster,
};
use k8s_openapi::api::core::v1::{
    Affinity, PodSecurityContext, PodTemplateSpec, ResourceRequirements, SeccompProfile, Toleration,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use operator::build::{CHECKSUM, Objects, SETTINGS_CHECKSUM, build, selector};
use operator::crd::{ExposureType, HttpRoute, ImageDigests, ParentReference, Role};
use operator::kinds::Kind;
use operator::manifest;
use operator::names::Component;
use operator::validate::{Observed, validate};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use strum::IntoEnumIterator;

#[test]
fn the_children_of_the_samples_equal_the_committed_files() {
    for (name, text, committed) in [
        (
            "ten-lines",
            TEN_LINES,
            include_str!("../children/ten-lines.yaml"),
        ),
        ("full", FULL, include_str!("../children/full.yaml")),
    ] {
        let system = validate(&sample(text), &without_cluster()).unwrap();
        let documents = build(&system).documents();
        let printed: Vec<_> = documents
            .iter()
            .map(|object| format!("---\n{}", manifest::document(object)))
            .collect();
        assert!(
            printed.concat() == committed,
            "operator/tests/children/{name}.yaml differs from the children that the operator creates for \
             examples/{name}.yaml: run `make generated`, and check what changed"
        );
    }
}

/// Kind and name of each child.
fn names(objects: &Objects) -> Vec<String> {
    let documents = objects.documents();
    let name = |object: &Value| {
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        format!(
            "{} {}",
            text(&object["kind"]),
            text(&object["metadata"]["name"])
        )
    };
    documents.iter().map(name).collect()
}

#[test]
fn no_two_children_share_kind_and_name() {
    let names = names(&full(|_| ()));
    let different: BTreeSet<_> = names.iter().collect();
    assert_eq!(different.len(), names.len(), "{names:?}");
}

#[test]
fn names_of_children_are_within_the_limits_of_kubernetes() {
    let mut resource = sample(FULL);
    resource.metadata.name = Some("a".repeat(40));
    for name in names(&build(&system(&resource))) {
        let (kind, name) = name.split_once(' ').unwrap();
        // Kubernetes appends eleven characters to the name of a CronJob to name its Jobs, and puts
        // these names into labels, which have at most 63 characters.
        let limit = if kind == "CronJob" { 52 } else { 63 };
        assert!(name.len() <= limit, "{kind} {name}");
    }
}

#[test]
fn every_child_has_its_resource_as_owner() {
    let mut resource = sample(FULL);
    resource.metadata.uid = Some("6f9d6f3e-0000-4000-8000-000000000000".to_owned());
    let owner = json!([{
        "apiVersion": "chatsystem.io/v1alpha1",
        "kind": "ChatSystem",
        "name": "acme",
        "uid": "6f9d6f3e-0000-4000-8000-000000000000",
        "controller": true,
        "blockOwnerDeletion": true,
    }]);
    for object in build(&system(&resource)).documents() {
        let meta = &object["metadata"];
        assert_eq!(meta["ownerReferences"], owner, "{object}");
        assert_eq!(meta["namespace"], "chat");
        assert_eq!(
            meta["labels"]["app.kubernetes.io/managed-by"],
            "chat-operator"
        );
        assert_eq!(meta["labels"]["app.kubernetes.io/instance"], "acme");
    }
}

#[test]
fn every_child_and_every_template_has_the_common_labels_and_annotations() {
    let with_route = full(|spec| {
        spec.exposure.type_ = ExposureType::HTTPRoute;
        let parent_refs = Vec::new();
        spec.exposure.http_route = Some(HttpRoute {
            parent_refs,
            keep_gateway_timeout: false,
        });
    });
    let mut kinds = BTreeSet::new();
    for object in [full(|_| ()).documents(), with_route.documents()].concat() {
        kinds.extend(Kind::of(&object));
        let job = "/spec/jobTemplate";
        let parts = ["", "/spec/template", job, &format!("{job}/spec/template")];
        for part in parts.iter().filter_map(|part| object.pointer(part)) {
            let metadata = &part["metadata"];
            let label = &metadata["labels"]["app.kubernetes.io/part-of"];
            let annotation = &metadata["annotations"]["example.com/owner"];
            assert_eq!([label, annotation], ["shop", "messaging"], "{object}");
        }
    }
    assert_eq!(kinds, Kind::iter().collect());
}

#[test]
fn the_ingress_has_the_path_and_the_certificate_on_every_host() {
    let ingress = serde_json::to_value(full(|_| ()).ingress).unwrap();
    let hosts = ["chat.example.com", "www.example.com"];
    let backend = json!({ "service": { "name": "acme-api", "port": { "name": "http" } } });
    let paths = json!([{ "path": "/chat", "pathType": "Prefix", "backend": backend }]);
    let rules = hosts.map(|host| json!({ "host": host, "http": { "paths": paths } }));
    assert_eq!(ingress["spec"]["rules"], json!(rules));
    assert_eq!(ingress["spec"]["tls"][0]["hosts"], json!(hosts));
}

#[test]
fn every_pod_is_restricted_and_has_a_read_only_file_system() {
    let objects = full(|_| ());
    let all = pod_templates(&objects);
    assert_eq!(all.len(), 8);
    for (component, template) in all {
        let pod = serde_json::to_value(pod_spec(template)).unwrap();
        let security = &pod["securityContext"];
        assert_eq!(security["runAsNonRoot"], true, "{component:?}");
        // OpenShift chooses them, and refuses others.
        for field in ["runAsUser", "runAsGroup", "fsGroup"] {
            assert!(security.get(field).is_none(), "{component:?}");
        }
        assert_eq!(security["seccompProfile"]["type"], "RuntimeDefault");
        assert_eq!(pod["automountServiceAccountToken"], false);
        assert_eq!(pod["terminationGracePeriodSeconds"], 60);
        let container = &pod["containers"][0];
        let expected = json!({
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": { "drop": ["ALL"] },
        });
        assert_eq!(container["securityContext"], expected);
        assert!(container["resources"]["limits"]["memory"].is_string());
        for field in ["hostNetwork", "hostPID", "hostIPC"] {
            assert!(pod.get(field).is_none());
        }
    }
}

#[test]
fn a_security_context_replaces_only_the_defaults_that_it_names() {
    let objects = full(|spec| {
        spec.pod_template.security_context = Some(PodSecurityContext {
            fs_group: Some(2_000),
            seccomp_profile: Some(SeccompProfile {
                type_: "Unconfined".to_owned(),
                localhost_profile: None,
            }),
            ..PodSecurityContext::default()
        });
    });
    for (component, template) in pod_templates(&objects) {
        let security = serde_json::to_value(&pod_spec(template).security_context).unwrap();
        let expected = json!({
            "fsGroup": 2_000,
            "runAsNonRoot": true,
            "seccompProfile": { "type": "Unconfined" },
        });
        assert_eq!(security, expected, "{component:?}");
    }
}

#[test]
fn no_child_sets_the_number_of_replicas() {
    for object in full(|_| ()).documents() {
        assert!(object["spec"].get("replicas").is_none(), "{object}");
    }
}

#[test]
fn a_deployment_selects_only_its_own_pods() {
    let objects = full(|_| ());
    let workers = objects
        .deployments
        .workers
        .iter()
        .map(|(_, deployment)| deployment);
    let deployments: Vec<_> = workers.chain([&objects.deployments.api]).collect();
    let templates = pod_templates(&objects);
    for deployment in deployments {
        let spec = deployment.spec.as_ref().unwrap();
        let selector = spec.selector.match_labels.as_ref().unwrap();
        let selected = templates.iter().filter(|(_, template)| {
            let labels = template.metadata.as_ref().unwrap().labels.as_ref().unwrap();
            selector
                .iter()
                .all(|(label, value)| labels.get(label) == Some(value))
        });
        assert_eq!(selected.count(), 1, "{selector:?}");
    }
    let system = system(&sample(FULL));
    assert_eq!(
        selector(&system.name, Component::Worker(Role::Messages)),
        "app.kubernetes.io/component=worker-messages,app.kubernetes.io/instance=acme,app.kubernetes.io/name=chatsystem"
    );
}

/// An annotation in the pod template of each component with a Deployment.
fn checksums(objects: &Objects, annotation: &str) -> Vec<String> {
    let running = pod_templates(objects)
        .into_iter()
        .filter(|(component, _)| Component::WITH_DEPLOYMENT.contains(component));
    let checksum = |(_, template): (Component, &PodTemplateSpec)| {
        template
            .metadata
            .as_ref()
            .unwrap()
            .annotations
            .as_ref()
            .unwrap()[annotation]
            .clone()
    };
    running.map(checksum).collect()
}

#[test]
fn a_changed_setting_replaces_every_pod_and_scaling_replaces_none() {
    let before = full(|_| ());
    let settings = full(|spec| spec.api.trusted_proxies = Some(2));
    let settings = checksums(&settings, SETTINGS_CHECKSUM);
    for (before, after) in checksums(&before, SETTINGS_CHECKSUM).iter().zip(settings) {
        assert_ne!(*before, after);
    }
    let scaled = full(|spec| {
        spec.api.autoscaling = None;
        spec.api.replicas = 7;
        spec.workers.messages.autoscaling.max_replicas = 9;
    });
    assert_ne!(before.config_map, scaled.config_map);
    assert_eq!(before.deployments, scaled.deployments);
}

#[test]
fn a_changed_value_in_a_secret_replaces_only_pods_that_read_it() {
    let before = checksums(&full(|_| ()), CHECKSUM);
    let are_replaced = |secret: &str, key: &str| {
        let mut secrets = secrets();
        let mut found = secrets.iter_mut().filter(|(name, _)| *name == secret);
        let (_, facts) = found.next().unwrap();
        facts.checksums.insert(key.to_owned(), "2".to_owned());
        let system = validate(&sample(FULL), &with_secrets(secrets)).unwrap();
        let after = checksums(&build(&system), CHECKSUM);
        let pairs = before.iter().zip(after);
        pairs
            .map(|(before, after)| *before != after)
            .collect::<Vec<_>>()
    };
    assert_eq!(are_replaced("acme-redis", "url"), [true; 5]);
    let only_the_api = [true, false, false, false, false];
    assert_eq!(are_replaced("acme-admin", "key"), only_the_api);
    assert_eq!(are_replaced("acme-signing-key", "key"), only_the_api);
    assert_eq!(are_replaced("acme-mysql", "migrationUrl"), [false; 5]);
    assert_eq!(are_replaced("acme-mysql", "unused"), [false; 5]);
}

#[test]
fn the_parts_of_a_url_are_mounted_as_a_directory() {
    let mut secrets = secrets();
    let rabbitmq = secrets
        .iter_mut()
        .find(|(name, _)| *name == "acme-rabbitmq");
    let parts = ["host", "port", "username", "password"];
    rabbitmq.unwrap().1.checksums = parts.map(|key| (key.to_owned(), "1".to_owned())).into();
    let mut resource = sample(FULL);
    resource.spec.rabbitmq.management_url_secret_ref.key = "url".to_owned();
    let objects = build(&validate(&resource, &with_secrets(secrets)).unwrap());
    let paths = |component: Component| {
        let mut templates = pod_templates(&objects).into_iter();
        let (_, template) = templates.find(|(found, _)| *found == component).unwrap();
        let volumes = serde_json::to_value(&pod_spec(template).volumes).unwrap();
        let sources = volumes[0]["projected"]["sources"]
            .as_array()
            .unwrap()
            .clone();
        let sources = sources.into_iter().map(|source| source["secret"].clone());
        let items = sources.filter(|secret| secret["name"] == "acme-rabbitmq");
        let items = items.flat_map(|secret| secret["items"].as_array().unwrap().clone());
        let paths = items.map(|item| item["path"].as_str().unwrap().to_owned());
        paths.collect::<Vec<_>>()
    };
    let broker = parts.map(|part| format!("rabbitmq-url/{part}"));
    assert_eq!(paths(Component::Api), broker);
    let management = ["host", "username", "password"];
    let management = management.map(|part| format!("rabbitmq-management-url/{part}"));
    let both = [&broker[..], &management[..]].concat();
    assert_eq!(
        paths(Component::Worker(operator::crd::Role::Messages)),
        both
    );
}

#[test]
fn without_a_cluster_only_the_checksums_of_secrets_are_missing() {
    // `kubectl diff` ignores annotations that only the object in the cluster has.
    let without_checksums = |observed: &Observed| {
        let system = validate(&sample(FULL), observed).unwrap();
        let mut documents = build(&system).documents();
        for object in &mut documents {
            for metadata in ["/metadata", "/spec/template/metadata"] {
                let annotations = object.pointer_mut(&format!("{metadata}/annotations"));
                if let Some(Value::Object(annotations)) = annotations {
                    annotations.remove(CHECKSUM);
                }
            }
            if object["metadata"]["annotations"] == json!({}) {
                object["metadata"]
                    .as_object_mut()
                    .unwrap()
                    .remove("annotations");
            }
        }
        documents
    };
    let in_cluster = without_checksums(&with_secrets(secrets()));
    assert_eq!(without_checksums(&without_cluster()), in_cluster);
}

#[test]
fn the_name_of_a_migration_changes_with_everything_it_depends_on() {
    let name = |objects: &Objects| objects.migration.metadata.name.clone().unwrap();
    let before = name(&full(|_| ()));
    assert!(before.starts_with("acme-migrate-"));
    assert_eq!(before.len(), "acme-migrate-".len() + 8);
    let other_version = name(&full(|spec| spec.version = "0.2.0".to_owned()));
    let other_account = name(&full(|spec| spec.mysql.migration_url_secret_ref = None));
    let mut rotated = secrets();
    let checksums = &mut rotated[0].1.checksums;
    checksums.insert("migrationUrl".to_owned(), "2".to_owned());
    let rotated = build(&validate(&sample(FULL), &with_secrets(rotated)).unwrap());
    let different = BTreeSet::from([&before, &other_version, &other_account]);
    assert_eq!(different.len(), 3, "{different:?}");
    // With other Secrets, the Job runs again under the same name.
    assert_eq!(name(&rotated), before);
    assert_ne!(rotated.migration, full(|_| ()).migration);
    // Settings that a migration does not depend on must not cause a new one.
    let other_settings = name(&full(|spec| {
        spec.api.trusted_proxies = Some(3);
        spec.api.env.clear();
        spec.workers.chats.autoscaling.max_replicas = 7;
    }));
    assert_eq!(other_settings, before);
    // A longer deadline applies to the Job that is running.
    let longer = full(|spec| spec.mysql.migration_deadline_seconds = 90_000);
    assert_eq!(name(&longer), before);
    let job = longer.migration.spec.unwrap();
    assert_eq!(job.active_deadline_seconds, Some(90_000));
}

#[test]
fn settings_of_a_component_override_those_of_all_pods() {
    let value = |objects: &Objects, component: Component| {
        let templates = pod_templates(objects);
        let (_, template) = templates
            .iter()
            .find(|(found, _)| *found == component)
            .unwrap();
        let env = pod_spec(template).containers[0].env.as_ref().unwrap();
        let found: Vec<_> = env
            .iter()
            .filter(|env| env.name == "CHAT_LOG_FORMAT")
            .collect();
        assert_eq!(found.len(), 1, "server-side apply refuses duplicate names");
        found[0].value.clone().unwrap()
    };
    let objects = full(|spec| {
        let mut own = spec.pod_template.env.clone();
        own[0].value = Some("human".to_owned());
        spec.workers.messages.env = own;
    });
    assert_eq!(value(&objects, Component::Worker(Role::Messages)), "human");
    assert_eq!(value(&objects, Component::Worker(Role::Chats)), "json");
    assert_eq!(value(&objects, Component::Reconcile), "json");
}

#[test]
fn digests_are_added_to_the_images() {
    let images = |digests: Option<ImageDigests>| {
        let objects = full(|spec| spec.image.digests = digests);
        let templates = pod_templates(&objects).into_iter();
        let image = |(_, template): (Component, &PodTemplateSpec)| {
            pod_spec(template).containers[0].image.clone().unwrap()
        };
        templates.map(image).collect::<BTreeSet<_>>()
    };
    let expected = [
        "ghcr.io/chatsystem/chat-api:0.1.0",
        "ghcr.io/chatsystem/chat-worker:0.1.0",
    ];
    assert_eq!(images(None), BTreeSet::from(expected.map(str::to_owned)));
    let digests = ImageDigests {
        api: "sha256:1".to_owned(),
        worker: "sha256:2".to_owned(),
    };
    let expected = [
        "ghcr.io/chatsystem/chat-api:0.1.0@sha256:1",
        "ghcr.io/chatsystem/chat-worker:0.1.0@sha256:2",
    ];
    let expected = BTreeSet::from(expected.map(str::to_owned));
    assert_eq!(images(Some(digests)), expected);
}

#[test]
fn further_containers_and_volumes_are_in_every_pod() {
    let specified = sample(FULL).spec.pod_template;
    for (component, template) in pod_templates(&full(|_| ())) {
        let pod = pod_spec(template);
        assert_eq!(pod.init_containers, Some(specified.init_containers.clone()));
        // The first one contains the Secrets.
        let volumes = &pod.volumes.as_ref().unwrap()[1..];
        assert_eq!(volumes, specified.volumes, "{component:?}");
        let mounts = &pod.containers[0].volume_mounts.as_ref().unwrap()[1..];
        assert_eq!(mounts, specified.volume_mounts, "{component:?}");
    }
}

#[test]
fn a_spread_constraint_without_selector_applies_to_its_own_component() {
    let objects = full(|spec| {
        spec.pod_template.placement.topology_spread_constraints =
            Some(vec![k8s_openapi::api::core::v1::TopologySpreadConstraint {
                max_skew: 2,
                topology_key: "rack".to_owned(),
                when_unsatisfiable: "DoNotSchedule".to_owned(),
                ..Default::default()
            }]);
    });
    let api = objects.deployments.api.spec.as_ref().unwrap();
    let constraints = pod_spec(&api.template)
        .topology_spread_constraints
        .as_ref()
        .unwrap();
    assert_eq!(constraints.len(), 1);
    assert_eq!(constraints[0].label_selector.as_ref(), Some(&api.selector));
}

#[test]
fn a_component_can_run_on_other_nodes_than_the_rest() {
    let pool = |name: &str| BTreeMap::from([("pool".to_owned(), name.to_owned())]);
    let any_taint = Toleration {
        operator: Some("Exists".to_owned()),
        ..Toleration::default()
    };
    let objects = full(|spec| {
        spec.api.placement.node_selector = pool("web");
        spec.workers.chats.placement.tolerations = vec![any_taint.clone()];
    });
    let of_all_pods = sample(FULL).spec.pod_template.placement;
    for (component, template) in pod_templates(&objects) {
        let pod = pod_spec(template);
        let node_selector = match component {
            Component::Api => pool("web"),
            Component::Worker(Role::Messages) => pool("messages"),
            _ => of_all_pods.node_selector.clone(),
        };
        assert_eq!(pod.node_selector, Some(node_selector), "{component:?}");
        let tolerations = match component {
            Component::Worker(Role::Chats) => vec![any_taint.clone()],
            _ => of_all_pods.tolerations.clone(),
        };
        assert_eq!(pod.tolerations, Some(tolerations), "{component:?}");
    }
}

#[test]
fn every_pod_gets_limits_that_a_quota_may_demand() {
    let limited = |cpu: &str| {
        Some(ResourceRequirements {
            limits: Some([("cpu".to_owned(), Quantity(cpu.to_owned()))].into()),
            ..ResourceRequirements::default()
        })
    };
    let objects = full(|spec| {
        spec.api.resources = limited("4");
        spec.workers.resources = limited("1");
        spec.workers.messages.resources = limited("2");
    });
    for (component, template) in pod_templates(&objects) {
        let cpu = match component {
            Component::Api => "4",
            Component::Worker(Role::Messages) => "2",
            _ => "1",
        };
        let resources = &pod_spec(template).containers[0].resources;
        assert_eq!(*resources, limited(cpu), "{component:?}");
    }
}

#[test]
fn pods_of_a_component_prefer_different_nodes_unless_an_affinity_is_set() {
    let affinity = |specified: Option<Affinity>| {
        let objects = full(|spec| spec.pod_template.placement.affinity = specified);
        let api = objects.deployments.api.spec.unwrap();
        (
            pod_spec(&api.template).affinity.clone().unwrap(),
            api.selector,
        )
    };
    for empty in [None, Some(Affinity::default())] {
        let (default, selector) = affinity(empty);
        let terms = default.pod_anti_affinity.unwrap();
        let preferred = terms.preferred_during_scheduling_ignored_during_execution;
        let term = preferred.unwrap().remove(0).pod_affinity_term;
        assert_eq!(term.label_selector, Some(selector));
        assert_eq!(term.topology_key, "kubernetes.io/hostname");
    }
    let specified = Affinity {
        node_affinity: Some(Default::default()),
        ..Affinity::default()
    };
    assert_eq!(affinity(Some(specified.clone())).0, specified);
}

#[test]
fn the_disruption_budget_applies_to_every_component_with_a_deployment() {
    let max_unavailable = |text: &str| {
        let budgets = build(&system(&sample(text))).disruption_budgets;
        let values = budgets
            .into_iter()
            .map(|budget| budget.spec.unwrap().max_unavailable);
        values.collect::<Vec<_>>()
    };
    assert_eq!(
        max_unavailable(TEN_LINES),
        vec![Some(IntOrString::Int(1)); 5]
    );
    let percentage = IntOrString::String("10%".to_owned());
    assert_eq!(max_unavailable(FULL), vec![Some(percentage); 5]);
}

#[test]
fn the_autoscaler_has_the_specified_behavior() {
    let specified = sample(FULL).spec.api.autoscaling.unwrap().behavior;
    assert!(specified.is_some());
    let autoscaler = full(|_| ()).autoscaler.unwrap().spec.unwrap();
    assert_eq!(autoscaler.behavior, specified);
}

#[test]
fn the_service_has_the_specified_annotations() {
    let annotations = BTreeMap::from([("pool".to_owned(), "public".to_owned())]);
    let objects = full(|spec| {
        spec.common_annotations = [("pool".to_owned(), "overridden".to_owned())].into();
        spec.service.annotations = annotations.clone();
    });
    assert_eq!(objects.service.metadata.annotations, Some(annotations));
}

#[test]
fn a_system_has_an_ingress_or_an_http_route_or_neither() {
    let exposed = |type_: ExposureType, route: Option<HttpRoute>| {
        let objects = full(|spec| {
            spec.exposure.type_ = type_;
            spec.exposure.ingress = None;
            spec.exposure.http_route = route;
        });
        (objects.ingress.is_some(), objects.http_route)
    };
    assert_eq!(exposed(ExposureType::None, None), (false, None));
    assert_eq!(exposed(ExposureType::Ingress, None), (true, None));
    let route = HttpRoute {
        parent_refs: vec![ParentReference {
            name: "public".to_owned(),
            namespace: Some("gateways".to_owned()),
            section_name: None,
        }],
        keep_gateway_timeout: false,
    };
    let (ingress, route) = exposed(ExposureType::HTTPRoute, Some(route));
    assert!(!ingress);
    let route = serde_json::to_value(route.unwrap()).unwrap();
    assert_eq!(route["apiVersion"], "gateway.networking.k8s.io/v1");
    let expected = json!({
        "parentRefs": [{ "name": "public", "namespace": "gateways" }],
        "hostnames": ["chat.example.com", "www.example.com"],
        "rules": [{
            "matches": [{ "path": { "type": "PathPrefix", "value": "/chat" } }],
            "backendRefs": [{ "name": "acme-api", "port": 80 }],
            "timeouts": { "request": "0s" },
        }],
    });
    assert_eq!(route["spec"], expected);
}

#[test]
fn only_pods_of_jobs_have_no_sidecars_unless_users_want_them() {
    let label = "sidecar.istio.io/inject";
    let labels = |objects: &Objects| {
        let templates = pod_templates(objects).into_iter();
        let value = |(component, template): (Component, &PodTemplateSpec)| {
            let metadata = template.metadata.as_ref().unwrap();
            let value = metadata.labels.as_ref().unwrap().get(label).cloned();
            (Component::WITH_DEPLOYMENT.contains(&component), value)
        };
        templates.map(value).collect::<Vec<_>>()
    };
    for (is_long_running, value) in labels(&full(|_| ())) {
        assert_eq!(value.as_deref(), (!is_long_running).then_some("false"));
    }
    let injected = full(|spec| {
        let labels = &mut spec.pod_template.labels;
        labels.insert(label.to_owned(), "true".to_owned());
    });
    for (_, value) in labels(&injected) {
        assert_eq!(value.as_deref(), Some("true"));
    }
}

#[test]
fn pods_can_reach_dns_on_the_usual_port_and_on_that_of_openshift() {
    let policies = serde_json::to_value(full(|_| ()).network_policies).unwrap();
    let ports = policies[0]["spec"]["egress"][0]["ports"]
        .as_array()
        .unwrap();
    for port in [53, 5353] {
        for protocol in ["UDP", "TCP"] {
            let expected = json!({ "port": port, "protocol": protocol });
            assert!(ports.contains(&expected), "{expected}");
        }
    }
}

#[test]
fn only_a_hibernating_system_has_no_cron_jobs_and_no_autoscaler() {
    for (paused, are_missing) in [(false, true), (true, false)] {
        let objects = full(|spec| {
            spec.hibernate = true;
            spec.paused = paused;
        });
        assert_eq!(objects.cron_jobs.is_empty(), are_missing);
        assert_eq!(objects.autoscaler.is_none(), are_missing);
    }
}

#[test]
fn the_operator_can_reach_an_api_that_only_some_clients_can_reach() {
    let clients = |from: Value| {
        let objects = full(|spec| {
            spec.network_policy.api_from = serde_json::from_value(from).unwrap();
        });
        let policies = serde_json::to_value(objects.network_policies).unwrap();
        policies[1]["spec"]["ingress"][0]["from"].clone()
    };
    assert_eq!(clients(json!([])), Value::Null, "every address");
    let client = json!({ "podSelector": { "matchLabels": { "app": "shop" } } });
    let operator = json!({
        "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "chat" } },
        "podSelector": { "matchLabels": { "app.kubernetes.io/name": "chat-operator" } },
    });
    assert_eq!(clients(json!([client])), json!([client, operator]));
}

#[test]
fn disabled_features_have_no_objects() {
    let objects = full(|spec| {
        spec.network_policy.enabled = false;
        spec.monitoring.pod_monitor.enabled = false;
        spec.api.autoscaling = None;
    });
    assert!(objects.network_policies.is_empty());
    assert_eq!(objects.pod_monitor, None);
    assert_eq!(objects.autoscaler, None);
}
