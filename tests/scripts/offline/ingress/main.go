// controller is a minimal ingress controller for tests on machines that cannot pull the image of Traefik. It replaces
// Traefik in ingress.yaml, with the same ports, permissions and /ping. Once a second it reads all Ingresses and all
// HTTPRoutes that are attached to a Gateway, whatever their class. It accepts HTTP and HTTPS and forwards requests to
// the cluster IPs of the Services. It uses only the standard library, so that it builds in seconds.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"sort"
	"strings"
	"sync/atomic"
	"time"
)

const account = "/var/run/secrets/kubernetes.io/serviceaccount/"

// The fields of a Service that the controller uses.
type service struct {
	Spec struct {
		ClusterIP string
		Ports     []struct {
			Name string
			Port int
		}
	}
}

type route struct {
	host, path string
	exact      bool
	proxy      http.Handler
}

func (r route) matches(host, path string) bool {
	if r.host != "" && r.host != host {
		return false
	}
	prefix := strings.TrimSuffix(r.path, "/")
	return path == r.path || !r.exact && (path == prefix || strings.HasPrefix(path, prefix+"/"))
}

// The routes, in the order in which they are tried, and the certificates by host. Replaced every second.
type table struct {
	routes       []route
	certificates map[string]*tls.Certificate
}

type cluster struct{ client *http.Client }

var errNotFound = errors.New("not found")

func (c cluster) get(path string, into any) error {
	token, err := os.ReadFile(account + "token")
	if err != nil {
		return err
	}
	address := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	request, err := http.NewRequest("GET", "https://"+address+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+string(token))
	answer, err := c.client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%s: %w", path, errNotFound)
	}
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, answer.Status)
	}
	return json.NewDecoder(answer.Body).Decode(into)
}

// Returns a new table. Errors that concern a single Service or certificate are logged and do not affect the other
// routes.
func (c cluster) read() (*table, error) {
	known := &table{certificates: map[string]*tls.Certificate{}}
	if err := c.readIngresses(known); err != nil {
		return nil, err
	}
	if err := c.readHTTPRoutes(known); err != nil {
		return nil, err
	}
	// The first route that matches is used: routes with a host come first, and longer paths before shorter ones.
	sort.SliceStable(known.routes, func(i, j int) bool {
		a, b := known.routes[i], known.routes[j]
		if (a.host == "") != (b.host == "") {
			return b.host == ""
		}
		return len(a.path) > len(b.path)
	})
	return known, nil
}

// A port of a Service, by number or by name.
type backend struct {
	namespace, service string
	port               int
	portName           string
}

// Adds a route to a port of a Service. Logs an error if the Service cannot be read.
func (c cluster) add(known *table, host, path string, exact bool, to backend) {
	var found service
	if err := c.get("/api/v1/namespaces/"+to.namespace+"/services/"+to.service, &found); err != nil {
		log.Print(err)
		return
	}
	for _, port := range found.Spec.Ports {
		if port.Port == to.port || port.Name != "" && port.Name == to.portName {
			address := fmt.Sprintf("%s:%d", found.Spec.ClusterIP, port.Port)
			known.routes = append(known.routes, route{host, path, exact, proxyTo(address)})
		}
	}
}

func main() {
	authority, err := os.ReadFile(account + "ca.crt")
	if err != nil {
		log.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	server := cluster{&http.Client{
		Timeout:   5 * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}},
	}}
	var known atomic.Pointer[table]
	go func() {
		for ; ; time.Sleep(time.Second) {
			if read, err := server.read(); err != nil {
				log.Print(err)
			} else {
				known.Store(read)
			}
		}
	}()

	handler := http.HandlerFunc(func(answer http.ResponseWriter, request *http.Request) {
		host := request.Host
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if now := known.Load(); now != nil {
			for _, route := range now.routes {
				if route.matches(host, request.URL.Path) {
					route.proxy.ServeHTTP(answer, request)
					return
				}
			}
		}
		http.NotFound(answer, request)
	})
	go func() {
		log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(answer http.ResponseWriter, _ *http.Request) {
			if known.Load() == nil {
				answer.WriteHeader(http.StatusServiceUnavailable)
			}
		})))
	}()
	go func() { log.Fatal(http.ListenAndServe(":8000", handler)) }()
	secure := http.Server{Addr: ":8443", Handler: handler, TLSConfig: &tls.Config{
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if now := known.Load(); now != nil && now.certificates[hello.ServerName] != nil {
				return now.certificates[hello.ServerName], nil
			}
			return nil, fmt.Errorf("no certificate for %q", hello.ServerName)
		},
	}}
	log.Fatal(secure.ListenAndServeTLS("", ""))
}

// Idle connections are closed after a second, because their pod may be about to end.
var transport = &http.Transport{MaxIdleConnsPerHost: 256, IdleConnTimeout: time.Second}

func proxyTo(address string) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(request *httputil.ProxyRequest) {
			request.SetURL(&url.URL{Scheme: "http", Host: address})
			request.Out.Host = request.In.Host
			request.SetXForwarded()
		},
		Transport: transport,
	}
}
