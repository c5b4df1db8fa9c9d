// Command agnhost is Kubernetes' test server, with only the subcommands that the load balancer
// specs start. Without a subcommand it pauses, as the upstream image does.
package main

import (
	"os"

	"github.com/spf13/cobra"
	"k8s.io/kubernetes/test/images/agnhost/netexec"
	"k8s.io/kubernetes/test/images/agnhost/pause"
	servehostname "k8s.io/kubernetes/test/images/agnhost/serve-hostname"
)

func main() {
	root := &cobra.Command{Use: "agnhost", Run: pause.CmdPause.Run}
	root.AddCommand(netexec.CmdNetexec, pause.CmdPause, servehostname.CmdServeHostname)
	if root.Execute() != nil {
		os.Exit(1)
	}
}
