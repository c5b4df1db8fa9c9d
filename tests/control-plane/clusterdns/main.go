// Command clusterdns answers A queries for NAME.NAMESPACE.svc.cluster.local with the Service's
// ClusterIP. It forwards nothing. Usage: clusterdns ADDRESS:PORT KUBECONFIG
package main

import (
	"context"
	"log"
	"net"
	"net/netip"
	"os"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
	"k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: clusterdns ADDRESS:PORT KUBECONFIG")
	}
	config, err := clientcmd.BuildConfigFromFlags("", os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	socket, err := net.ListenPacket("udp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(serve(socket, corev1.NewForConfigOrDie(config)))
}

func serve(socket net.PacketConn, client corev1.ServicesGetter) error {
	buffer := make([]byte, 1500)
	for {
		length, peer, err := socket.ReadFrom(buffer)
		if err != nil {
			return err
		}
		var query dnsmessage.Message
		if query.Unpack(buffer[:length]) != nil || len(query.Questions) != 1 {
			continue
		}
		reply := dnsmessage.Message{
			Header:    dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true},
			Questions: query.Questions,
		}
		reply.RCode, reply.Answers = resolve(client, query.Questions[0])
		packed, err := reply.Pack()
		if err == nil {
			_, err = socket.WriteTo(packed, peer)
		}
		if err != nil {
			log.Printf("cannot answer %s: %v", peer, err)
		}
	}
}

func resolve(client corev1.ServicesGetter, question dnsmessage.Question) (dnsmessage.RCode, []dnsmessage.Resource) {
	prefix, inCluster := strings.CutSuffix(question.Name.String(), ".svc.cluster.local.")
	labels := strings.Split(prefix, ".")
	if !inCluster || len(labels) != 2 {
		return dnsmessage.RCodeNameError, nil
	}
	service, err := client.Services(labels[1]).Get(context.Background(), labels[0], metav1.GetOptions{})
	if errors.IsNotFound(err) {
		return dnsmessage.RCodeNameError, nil
	}
	if err != nil {
		log.Printf("cannot resolve %s: %v", question.Name, err)
		return dnsmessage.RCodeServerFailure, nil
	}
	address, err := netip.ParseAddr(service.Spec.ClusterIP)
	if err != nil || !address.Is4() || question.Type != dnsmessage.TypeA {
		return dnsmessage.RCodeSuccess, nil
	}
	return dnsmessage.RCodeSuccess, []dnsmessage.Resource{{
		Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
		Body:   &dnsmessage.AResource{A: address.As4()},
	}}
}
