// Strictly decodes the manifests on stdin into Kubernetes' own types: unknown fields, duplicate fields and values of
// the wrong type are errors. Custom kinds are listed and skipped.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"
)

func main() {
	decoder := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	documents := yaml.NewYAMLReader(bufio.NewReader(os.Stdin))
	failed, read := false, 0
	for {
		text, err := documents.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(2)
		}
		var any map[string]interface{}
		if err := yaml.Unmarshal(text, &any); err == nil && len(any) == 0 {
			continue
		}
		_, kind, err := decoder.Decode(text, nil, nil)
		switch {
		case err == nil:
			read++
		case runtime.IsNotRegisteredError(err):
			fmt.Printf("passed over: %v\n", any["kind"])
		default:
			failed = true
			fmt.Printf("%v: %v\n", kind, err)
		}
	}
	fmt.Printf("%d manifests read\n", read)
	if failed {
		os.Exit(1)
	}
}
